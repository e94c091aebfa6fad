using System.Diagnostics;
using Grpc.Core;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Rpc;

/// <summary>
/// Records the gRPC calls of one method in the metrics, traces and logs. It also checks their API version header and the size of
/// their transactions (spec 02 §12).
/// </summary>
internal sealed class GrpcMethodTelemetry(IMethod method, MemberMetrics all, ServiceContext context) : CallObserver
{
    private static readonly TimeSpan s_sendTimeout = TimeSpan.FromMilliseconds(500);

    private readonly MethodCallTelemetry _recorder = new(method, all, context);

    public override int MaxReceiveBytes => context.MaxReceiveBytes;

    public override bool IsLongLived => _recorder.IsLongLived;

    public override Status Started(GrpcCall call)
    {
        string? version = call.MetadataOf(ApiVersionHeader.Header);
        _recorder.Started(version);
        if (IsLongLived)
        {
            context.CountLongLived(1);
        }

        return ApiVersionHeader.IsValid(version) ? Status.DefaultSuccess
            : new Status(EtcdErrors.InvalidClientApiVersion.Code, EtcdErrors.InvalidClientApiVersion.Message);
    }

    public override Activity? Trace(GrpcCall call) => RequestSpans.BeginCall(call);

    public override void Received(GrpcCall call, int size) => _recorder.Received(call, size);

    public override void CheckTxnParts(int parts) => RequestValidation.CheckParts(parts, context.Options.MaxTxnOperations);

    public override void Sent(GrpcCall call, long size) => _recorder.Sent(call, size);

    public override void Ended(GrpcCall call, Status status)
    {
        _recorder.Ended(call, status, call.Span);
        if (IsLongLived)
        {
            call.Account.Supervisor.Observe("call", CountEndWhenSentAsync(call));
        }
    }

    public override Status Translate(Exception error, ServerCallContext call) =>
        ErrorTranslation.Translate(error, call) is RpcException rpc ? rpc.Status : new Status(StatusCode.Unknown, error.Message);

    /// <summary>
    /// Removes a long-lived call that has ended from the count that a stopping server waits for. That happens once all its output
    /// is sent, or after <c>s_sendTimeout</c>, so that a client that does not read cannot delay the stop.
    /// </summary>
    private async Task CountEndWhenSentAsync(GrpcCall call)
    {
        Task sent = call.Stream.WaitUntilSentAsync();
        if (!sent.IsCompleted)
        {
            await Task.WhenAny(sent, Task.Delay(s_sendTimeout)).ConfigureAwait(false);
        }

        context.CountLongLived(-1);
    }
}
