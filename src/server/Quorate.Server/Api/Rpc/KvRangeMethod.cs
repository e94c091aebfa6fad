using System.Diagnostics;
using Quorate.Http.Rpc;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Api.Rpc;

/// <summary>The gRPC method Range.</summary>
internal sealed class KvRangeMethod(string path, KvService service, CallObserver observer)
    : UnaryMethod<RangeRequest>(path, RangeRequest.Parser.ParseFrom, observer)
{
    protected override async ValueTask AnswerAsync(RangeRequest request, GrpcCall call)
    {
        using Activity? span = call.Span is null ? null : RequestSpans.Begin(request);
        LazyResponse response = await service.ReadAsync(request, call).ConfigureAwait(false);
        await LazySender.SendAsync(call, response, Observer).ConfigureAwait(false);
    }
}
