using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Connections;

/// <summary>
/// Finds out whether requests get no answer because of their token, and then has the client log in again. A simple token names an
/// index of the Raft log, and Go etcd holds a request back until it has applied that index (spec 03 §6.4). A restore starts the
/// log anew, so a token from before it is neither accepted nor refused. This class is thread-safe.
/// </summary>
/// <remarks>
/// A login costs the member a bcrypt, so a late response is not enough evidence: all clients of a slow cluster would log in at
/// once. The check sends an empty transaction with the token, which a member answers without its log or a quorum, and needs no
/// permission. The token is discarded only if that gets no answer either, from a member that passes its health check, and that
/// answers the same transaction without a token. A member that defragments answers neither.
/// </remarks>
internal sealed class TokenStallCheck(ClusterConnection cluster, CancellationToken closing)
{
    public const string Reason = "the member does not respond to requests with this token";

    /// <summary>A restore stalls all clients at once, so each waits for a random part of this before it logs in.</summary>
    private static readonly TimeSpan s_spread = TimeSpan.FromSeconds(5);

    private volatile string? _stalled;
    private int _isRunning;

    /// <summary>Whether this is a simple token that the client can replace. A JWT has two dots.</summary>
    public bool MayStall(string? token) => cluster.Options.User is not null && token.AsSpan().Count('.') == 1;

    /// <summary>
    /// Reports that a request is late, and starts a check unless one is running. Returns true if its token has proved to stall,
    /// so that it is useless to wait for the response.
    /// </summary>
    public bool ReportLate(Endpoint endpoint, string? token)
    {
        if (!MayStall(token))
        {
            return false;
        }

        if (token != _stalled && Interlocked.Exchange(ref _isRunning, 1) == 0)
        {
            // The check serves all calls, so it must not keep this caller's context.
            using AsyncFlowControl unrelated = ExecutionContext.SuppressFlow();
            _ = Task.Run(() => CheckAsync(endpoint, token!));
        }

        return token == _stalled;
    }

    /// <summary>Waits for the first response of a stream.</summary>
    /// <exception cref="TimeoutException">The token stalls. A new stream gets a new one.</exception>
    public async Task<T> AwaitAsync<T>(Task<T> response, Endpoint endpoint, string token)
    {
        while (true)
        {
            await ((Task)response).WaitAsync(Endpoint.Patience, cluster.Options.NetworkTime)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (response.IsCompleted)
            {
                return await response.ConfigureAwait(false);
            }

            if (ReportLate(endpoint, token))
            {
                DuplexCalls.Abandon(response);
                throw new TimeoutException(Reason);
            }
        }
    }

    private async Task CheckAsync(Endpoint endpoint, string token)
    {
        TimeProvider time = cluster.Options.TimeProvider;
        try
        {
            if (await StallsAsync(endpoint, token).ConfigureAwait(false))
            {
                await Task.Delay(s_spread * Random.Shared.NextDouble(), time, closing).ConfigureAwait(false);
                cluster.ForgetToken(token);
                _stalled = token;
            }

            // Many late requests must not cause a probe each.
            await Task.Delay(Endpoint.Patience, time, closing).ConfigureAwait(false);
        }
        catch (Exception)
        {
            // The client was disposed, or an interceptor has thrown. The next late request starts another check.
        }
        finally
        {
            Volatile.Write(ref _isRunning, 0);
        }
    }

    private async Task<bool> StallsAsync(Endpoint endpoint, string token)
    {
        MemberConnection connection = endpoint.Connection;
        if (await Task.WhenAll(IsAnsweredAsync(token), IsAnsweredAsync(null)).ConfigureAwait(false) is not [false, true])
        {
            return false;
        }

        await endpoint.CheckAsync().ConfigureAwait(false);
        return !connection.IsRetired && !endpoint.LacksLeader;

        async Task<bool> IsAnsweredAsync(string? sent)
        {
            try
            {
                CallOptions options = ClusterConnection.ToOptions(sent, cluster.Options.UtcNow + endpoint.Limit(1), closing);
                await new KV.KVClient(connection.Calls).TxnAsync(new TxnRequest(), options).ConfigureAwait(false);
                return true;
            }
            catch (RpcException error)
            {
                // If the member notices the deadline first, it calls the token invalid.
                return error.StatusCode != StatusCode.DeadlineExceeded
                    && (sent is null || !ClusterConnection.IsStale(error.Status.Detail));
            }
        }
    }
}
