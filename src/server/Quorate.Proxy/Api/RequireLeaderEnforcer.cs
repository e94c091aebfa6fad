using Grpc.Core;
using Quorate.Client;
using Quorate.Diagnostics.Supervision;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Proxy.Api;

/// <summary>
/// Ends a client's streams when the cluster loses its leader, if the client has asked for that (spec 02 §7.6). Members do this
/// for their own streams. But the proxy reacts by moving its streams to another member, so without this class its clients would
/// never notice.
/// </summary>
internal sealed class RequireLeaderEnforcer
{
    private const string Header = "hasleader";
    private const string Unreachable = "grpc-proxy: no member can be reached";

    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);

    private readonly LeaderLossNotifier _loss;

    /// <summary>Why the last failed check has found no leader.</summary>
    private volatile string _cause = Unreachable;

    public RequireLeaderEnforcer(EtcdClient client, Supervisor supervisor) =>
        _loss = new(() => HasLeaderAsync(client), s_pause, TimeProvider.System, supervisor);

    /// <summary>Whether these request headers ask that the call fail when the cluster has no leader.</summary>
    public static bool IsRequiredBy(Metadata headers) => headers.GetValue(Header) == "true";

    /// <summary>Serves a stream until it ends, or until the leader is lost if the client requires one.</summary>
    public async Task RunAsync(ServerCallContext context, Func<CancellationToken, Task> serve)
    {
        if (!IsRequiredBy(context.RequestHeaders))
        {
            await serve(context.CancellationToken).ConfigureAwait(false);
            return;
        }

        using LeaderLossNotifier.Subscription subscription = _loss.Subscribe();
        CancellationToken lost = subscription.Lost;
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken, lost);
        try
        {
            await serve(ending.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or RpcException && lost.IsCancellationRequested)
        {
            throw new RpcException(new Status(StatusCode.Unavailable, _cause));
        }
    }

    /// <summary>
    /// Asks a member whether it knows a leader, with a call that requires one. A member without a leader answers UNAVAILABLE
    /// before it checks anything else. So that code, or no answer in time, counts as no leader, and any other error means that
    /// there is one. But only a member's word is reported as "no leader", because Go's client gives up its watches after that
    /// text. After any other, it resumes them, at another proxy if it has one.
    /// </summary>
    private async Task<bool> HasLeaderAsync(EtcdClient client)
    {
        using var patience = new CancellationTokenSource(s_timeout);
        try
        {
            await MemberWait.RunAsync(() => client.CallAsync((calls, options) => new Cluster.ClusterClient(calls)
                .MemberListAsync(new MemberListRequest(), options.WithHeaders(new Metadata { { Header, "true" } })),
                isRead: true, CancellationToken.None, s_timeout), patience.Token).ConfigureAwait(false);
            return true;
        }
        catch (EtcdException error) when (error.Code is not (StatusCode.Unavailable or StatusCode.DeadlineExceeded))
        {
            return true;
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException or ObjectDisposedException)
        {
            _cause = error is EtcdException { Kind: EtcdErrorKind.NoLeader } ? EtcdErrors.NoLeader.Message : Unreachable;
            return false;
        }
    }
}
