using Grpc.Core;
using Quorate.Client;
using Quorate.Diagnostics.Supervision;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Proxy.Api;

/// <summary>
/// Ends streams if the cluster loses its leader and the client has asked for that (spec 02 §7.6). Members do this for their own
/// streams. But the proxy moves its streams to another member then, so its clients would not notice.
/// </summary>
internal sealed class LeaderGuard(EtcdClient client, Supervisor supervisor)
{
    private const string Header = "hasleader";

    /// <summary>
    /// The number of consecutive failed queries that count as a lost leader. An election alone must not end streams.
    /// </summary>
    private const int Failures = 3;

    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private CancellationTokenSource _lost = new();
    private int _streams;
    private bool _isAsking;

    /// <summary>Serves a stream until it ends, or until the leader is lost if the client requires one.</summary>
    public async Task RunAsync(ServerCallContext context, Func<CancellationToken, Task> serve)
    {
        if (context.RequestHeaders.GetValue(Header) != "true")
        {
            await serve(context.CancellationToken).ConfigureAwait(false);
            return;
        }

        CancellationToken lost = Enter();
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken, lost);
        try
        {
            await serve(ending.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or RpcException && lost.IsCancellationRequested)
        {
            throw new RpcException(new Status(EtcdErrors.NoLeader.Code, EtcdErrors.NoLeader.Message));
        }
        finally
        {
            lock (_lock)
            {
                _streams--;
            }
        }
    }

    private CancellationToken Enter()
    {
        lock (_lock)
        {
            _streams++;
            if (!_isAsking)
            {
                _isAsking = true;
                supervisor.Run("leader-check", AskAsync, CancellationToken.None);
            }

            return _lost.Token;
        }
    }

    /// <summary>Checks every second whether there is a leader, as long as a stream requires one.</summary>
    private async Task AskAsync()
    {
        for (int failures = 0; ;)
        {
            await Task.Delay(s_pause).ConfigureAwait(false);
            failures = await HasLeaderAsync().ConfigureAwait(false) ? 0 : failures + 1;
            CancellationTokenSource? lost = null;
            lock (_lock)
            {
                if (failures >= Failures)
                {
                    (lost, _lost) = (_lost, new CancellationTokenSource());
                }
                else if (_streams == 0)
                {
                    _isAsking = false;
                    return;
                }
            }

            if (lost is not null)
            {
                await lost.CancelAsync().ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Whether a member knows a leader. A member without a leader reports that before any other error, so all other errors mean
    /// that there is one.
    /// </summary>
    private async Task<bool> HasLeaderAsync()
    {
        try
        {
            await client.CallAsync((calls, options) => new Cluster.ClusterClient(calls).MemberListAsync(new MemberListRequest(),
                options.WithHeaders(new Metadata { { Header, "true" } })), isRead: true, CancellationToken.None, s_timeout)
                .ConfigureAwait(false);
            return true;
        }
        catch (EtcdException error)
        {
            return error.Code is not (StatusCode.Unavailable or StatusCode.DeadlineExceeded);
        }
        catch (ObjectDisposedException)
        {
            return false;
        }
    }
}
