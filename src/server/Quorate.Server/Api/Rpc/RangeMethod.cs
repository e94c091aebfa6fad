using System.Diagnostics;
using Grpc.Core;
using Quorate.Http.Rpc;
using Quorate.Mvcc;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Api.Rpc;

/// <summary>The Range method. It copies rows from the database's pages directly to the output, a piece at a time.</summary>
internal sealed class RangeMethod(string path, KvService service, CallObserver observer, ServiceContext context)
    : UnaryMethod<RangeRequest>(path, RangeRequest.Parser.ParseFrom, observer, isQuick: true)
{
    protected override async ValueTask AnswerAsync(RangeRequest request, DirectCall call)
    {
        using Activity? span = call.Span is null ? null : RequestSpans.Begin(request);
        using RangeResult result = await service.ReadAsync(request, call).ConfigureAwait(false);
        var body = new RangeBody(result, context.Member);
        if (body.MessageSize > int.MaxValue)
        {
            throw new RpcException(new Status(StatusCode.ResourceExhausted,
                $"trying to send message larger than max ({body.MessageSize} vs. {int.MaxValue})"));
        }

        Observer.Sent(body.MessageSize);
        call.Outcome = (result.Count, body.MessageSize);
        if (!(body.Size <= SmallSize && AnswerSmall(call, body)))
        {
            using IDisposable sending = result.SendSlowly(context.Member.Keyspace.SlowReads, call.Stream.BreakOff);
            await call.RespondAsync(body).ConfigureAwait(false);
        }
    }

    /// <summary>Reading a list may take long.</summary>
    protected override bool IsQuick(RangeRequest request) => request.RangeEnd.IsEmpty;

    private static bool AnswerSmall(DirectCall call, RangeBody body)
    {
        Span<byte> frame = stackalloc byte[SmallSize];
        frame = frame[..(int)body.Size];
        body.Fill(frame);
        if (call.TryRespond(frame))
        {
            return true;
        }

        body.Restart();
        return false;
    }
}
