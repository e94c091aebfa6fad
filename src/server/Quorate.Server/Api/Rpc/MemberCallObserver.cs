using System.Diagnostics;
using Grpc.Core;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using Quorate.Server.Operations;

namespace Quorate.Server.Api.Rpc;

/// <summary>Counts, traces and logs the calls of one method (spec 02 §12, 06 §12.6, §15.5, §16).</summary>
internal sealed class MemberCallObserver(IMethod method, MemberMetrics all, ServiceContext context) : CallObserver
{
    private static readonly Status s_stopped = new(StatusCode.Unavailable, EtcdErrors.ServerStopped.Message);

    private static readonly TimeSpan s_sendTimeout = TimeSpan.FromMilliseconds(500);

    private readonly MethodMetrics _metrics = all.Grpc.Method(method.ServiceName, method.Name, method.Type);
    private readonly bool _isLasting = method.Type == MethodType.DuplexStreaming;

    public override int MaxReceiveBytes => context.MaxReceiveBytes;

    public override bool IsEndless => _isLasting || method.Name is "Lock" or "Campaign" or "Observe" or "Watch";

    public override Status? StoppedStatus => s_stopped;

    public override Status Started(GrpcCall call)
    {
        string? version = call.MetadataOf(ClientVersion.Header);
        _metrics.Started.Add();
        all.Grpc.CountRequest(version, _metrics.IsUnary);
        if (_isLasting)
        {
            context.CountEndless(1);
        }

        return ClientVersion.IsValid(version) ? Status.DefaultSuccess
            : new Status(EtcdErrors.InvalidClientApiVersion.Code, EtcdErrors.InvalidClientApiVersion.Message);
    }

    public override Activity? Trace(GrpcCall call) => RequestSpans.BeginCall(call);

    public override void Received(int size)
    {
        _metrics.Received.Add();
        all.ClientReceivedBytes.Add(size);
    }

    public override void CheckTxnParts(int parts) => RequestValidation.CheckParts(parts, context.Options.MaxTxnOperations);

    public override void Sent(long size)
    {
        _metrics.Sent.Add();
        all.ClientSentBytes.Add(size);
    }

    /// <summary>Keeps the responses that the log of slow calls describes.</summary>
    public override void Answered(GrpcCall call, object response) =>
        call.Response = response is TxnResponse or DeleteRangeResponse ? response : null;

    public override void Ended(GrpcCall call, Status status)
    {
        _metrics.End(status.StatusCode, call.Start);
        if (call.Span is { } span)
        {
            RequestSpans.EndCall(span, call, status);
        }

        if (_metrics.IsUnary)
        {
            SlowCallLog.LogIfSlow(call, context.Member, context.Options);
        }

        if (_isLasting)
        {
            _ = CountEndWhenSentAsync(call);
        }
    }

    public override Status Translate(Exception error, ServerCallContext call) =>
        ErrorTranslation.Translate(error, call) is RpcException rpc ? rpc.Status : new Status(StatusCode.Unknown, error.Message);

    /// <summary>
    /// Removes a stream from the count that the stopping server waits for. That happens when its client has received everything,
    /// or after a time limit if it receives nothing.
    /// </summary>
    private async Task CountEndWhenSentAsync(GrpcCall call)
    {
        Task sent = call.Stream.WaitUntilSentAsync();
        if (!sent.IsCompleted)
        {
            await Task.WhenAny(sent, Task.Delay(s_sendTimeout)).ConfigureAwait(false);
        }

        context.CountEndless(-1);
    }
}
