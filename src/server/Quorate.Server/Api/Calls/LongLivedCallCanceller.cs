using Grpc.Core;
using Quorate.Auth;
using Quorate.Http.Callers;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Storage.Files;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// Ends a call that could otherwise last forever, such as a watch, when its client should move to another member: this one has
/// diverged, has a full disk, has lost its leader, or is stopping. That of an external caller also ends with authentication. The
/// constructor selects the reasons that apply to the method. The handler sees only that the call's cancellation token is
/// cancelled, and <c>Explain</c> supplies the error for the client.
/// </summary>
internal sealed class LongLivedCallCanceller : IDisposable
{
    private readonly ServiceContext _services;
    private readonly ClientCall _call;
    private readonly CancellationToken _diverged;
    private readonly CancellationToken _diskFull;
    private readonly CancellationToken _stopping;
    private readonly CancellationToken _authDisabled;
    private readonly LeaderLossNotifier.Subscription _leader;
    private readonly CancellationTokenSource _ended;

    private LongLivedCallCanceller(RpcMethod method, ServiceContext services, ClientCall call)
    {
        (_services, _call) = (services, call);
        _diverged = method.Inspects ? default : services.Member.Divergence.Found;

        // A member that waits for disk space applies nothing, so its watches get no events and must end. Only reading calls are
        // ended, because it can still forward lease renewals to the leader. Calls that inspect the member, such as a watch of its
        // health, go on too.
        if (method is { Effect: RpcEffect.Read, Inspects: false } && services.Member.Options.Disk is { } disk)
        {
            _diskFull = disk.Wait.Began;
        }

        // On Quorate's own HTTP/2 server, use the connection's stop signal, unless the server is stopping already. That signal
        // fires only after GOAWAY was sent, so the client does not retry the call on the same connection.
        bool followsConnection = call is GrpcCall { Stream: Http2Stream } && !services.Stopping.IsCancellationRequested;
        _stopping = followsConnection ? call.Stopping : services.Stopping;

        // Only streams whose clients require a leader end when the leader is lost. As in etcd, a call that waits for a lock keeps
        // its place in the queue.
        _leader = method.IsLongLivedStream && CallMetadata.WantsLeader(call) ? services.LeaderLoss.Subscribe() : default;
        if (method.Right != RpcRight.Anyone && services.Identity.ExternalCallers.Concerns(call))
        {
            _authDisabled = services.Identity.ExternalCallers.Disabled;
        }

        _ended = CancellationTokenSource.CreateLinkedTokenSource(
            call.CancellationToken, _diverged, _diskFull, _stopping, _leader.Lost, _authDisabled);
        call.TokenOverride = _ended.Token;
        Count(1);
    }

    /// <summary>
    /// Starts to watch for reasons to end a call, until the result is disposed. Returns null for a method whose calls end by
    /// themselves.
    /// </summary>
    public static LongLivedCallCanceller? Begin(RpcMethod method, ServiceContext services, ServerCallContext call) =>
        method.IsLongLived && call is ClientCall client ? new LongLivedCallCanceller(method, services, client) : null;

    /// <summary>
    /// Returns the error that tells the client why the member has ended the call. Returns null if there is no such reason, or if
    /// the handler has failed with an etcd error other than a cancellation, which the client then gets instead.
    /// </summary>
    /// <param name="error">What the handler has thrown, if anything.</param>
    public EtcdException? Explain(Exception? error) => error switch
    {
        EtcdException { Code: not StatusCode.Cancelled } => null,
        _ when _authDisabled.IsCancellationRequested => ExternalCallerRefusal.Error,
        _ when _diverged.IsCancellationRequested => _services.Member.Divergence.Error,
        _ when _diskFull.IsCancellationRequested => DiskFullRetry.StreamError,
        _ when _leader.Lost.IsCancellationRequested => EtcdErrors.NoLeader,
        _ when _stopping.IsCancellationRequested => EtcdErrors.ServerStopped,
        _ => null,
    };

    public void Dispose()
    {
        // Restore the call's own cancellation token. If the handler has succeeded, its response must still be sent, even if the
        // reason to end the call has arisen since.
        _call.TokenOverride = default;
        _ended.Dispose();
        _leader.Dispose();
        Count(-1);
    }

    /// <summary>
    /// Updates the number of long-lived calls that a stopping server waits for. gRPC calls are left out here, because
    /// <c>GrpcMethodTelemetry</c> counts them until their status has been sent.
    /// </summary>
    private void Count(int change) => _services.CountLongLived(_call is GrpcCall ? 0 : change);
}
