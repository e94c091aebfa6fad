using System.Globalization;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Leasing;

/// <summary>
/// Renews all leases of a client over one stream, each by its <see cref="RenewalOptions"/>. If the stream ends or an answer is
/// late, the keeper continues at another member. A lease that could not be renewed in time counts as lost.
/// </summary>
internal sealed class LeaseKeeper(ClusterConnection connection) : IAsyncDisposable
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_shortestPatience = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_longestPatience = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The time limit for the first attempt to revoke a lease. It is about as long as the election of a new leader.
    /// </summary>
    private static readonly TimeSpan s_firstRevocation = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _time = connection.Options.TimeProvider;
    private readonly Lock _lock = new();
    private readonly Dictionary<long, KeptLease> _leases = [];
    private readonly CancellationTokenSource _closing = new();
    private TaskCompletionSource _added = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task? _running;

    /// <summary>When the loop went to sleep, and for how long; null while it is awake.</summary>
    private (long Since, TimeSpan Length)? _sleep;

    /// <summary>Cancelled when the client is disposed.</summary>
    public CancellationToken Closing => _closing.Token;

    /// <summary>Starts to renew a lease. If the lease is already being renewed, the existing object is returned.</summary>
    /// <param name="asked">The timestamp of the request that granted or renewed the lease.</param>
    public KeptLease Keep(long id, TimeSpan ttl, long asked, RenewalOptions? options = null)
    {
        lock (_lock)
        {
            ClusterConnection.ThrowIfDisposed(_closing.IsCancellationRequested);
            if (!_leases.TryGetValue(id, out KeptLease? lease))
            {
                _leases[id] = lease = new KeptLease(id, connection.Log, _time, Lose)
                {
                    AskedAt = asked,
                    Options = options ?? RenewalOptions.Default,
                };
                ClientTelemetry.Leases.Add(1);
                lease.Renew(ttl);
            }

            _running ??= Task.Run(RunAsync);

            // Each round of the loop visits all leases, so wake it only if it would come too late for this one.
            if (_sleep is not var (since, length) || lease.UntilDue < length - _time.GetElapsedTime(since))
            {
                _added.TrySetResult();
            }

            return lease;
        }
    }

    /// <summary>
    /// The time until the next renewal of any lease. It is zero or negative while a renewal is due or awaits its response, and
    /// <c>MaxValue</c> without leases. <c>EtcdTestCluster</c> advances its clock by at most this much at a time, so that no
    /// session misses a renewal.
    /// </summary>
    public TimeSpan UntilRenewal
    {
        get
        {
            lock (_lock)
            {
                return _leases.Count == 0 ? TimeSpan.MaxValue : _leases.Values.Min(lease =>
                    lease.AskedAt is not null ? TimeSpan.Zero : lease.UntilDue);
            }
        }
    }

    /// <summary>Stops renewing a lease without revoking it.</summary>
    public void Leave(KeptLease lease) => Remove(lease);

    /// <summary>
    /// Revokes a lease, which releases its locks. Transient errors are retried, because otherwise the locks would stay held until
    /// the lease expires. The method waits for at most the call timeout; after that, the attempts continue in the background.
    /// </summary>
    public async Task EndAsync(KeptLease lease)
    {
        try
        {
            TimeSpan limit = connection.Options.IsKnownOutage?.Invoke() == true ? TimeSpan.Zero
                : connection.Options.CallTimeout ?? s_longestPatience;
            await RevokeAsync(lease).WaitAsync(limit, connection.Options.NetworkTime).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            // The revocation continues in the background. If it fails, the lease expires.
        }
    }

    public async ValueTask DisposeAsync()
    {
        Task? running;
        lock (_lock)
        {
            running = _running;
        }

        await _closing.CancelAsync().ConfigureAwait(false);
        await (running ?? Task.CompletedTask).ConfigureAwait(false);
        foreach (KeptLease lease in All())
        {
            Remove(lease);
            lease.End.Raise(isLoss: false);
        }
    }

    /// <summary>
    /// Repeats the revocation until it succeeds, fails with an error that is not transient, or the client is disposed, however
    /// long that takes. A lease does not expire while the cluster is down: after a restart, the members give every lease its full
    /// time again.
    /// </summary>
    private async Task RevokeAsync(KeptLease lease)
    {
        TimeSpan limit = s_firstRevocation, pause = s_pause;
        while (true)
        {
            try
            {
                // A lease can be revoked twice without harm, so the call may be repeated like a read.
                await connection.CallAsync(new LeaseRevokeRequest { ID = lease.Id }, static (calls, options, request) =>
                    new Lease.LeaseClient(calls).LeaseRevokeAsync(request, options), isRead: true, limit, _closing.Token)
                    .ConfigureAwait(false);
                return;
            }
            catch (EtcdException error) when (error.IsTransient)
            {
                await Task.Delay(pause, _time, _closing.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                limit = DoublingPause.After(limit, s_longestPatience);
                pause = DoublingPause.After(pause, s_longestPause);
            }
            catch (Exception error) when (error is EtcdException or ObjectDisposedException or OperationCanceledException)
            {
                return;
            }
        }
    }

    private async Task RunAsync()
    {
        TimeSpan pause = s_pause;
        while (!IsIdle())
        {
            Endpoint? endpoint = null;
            EtcdException? refusal = null;
            string? failure;
            try
            {
                (AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream, endpoint) = await connection
                    .OpenAsync((calls, options) => new Lease.LeaseClient(calls).LeaseKeepAlive(options), _closing.Token)
                    .ConfigureAwait(false);
                using (stream)
                {
                    failure = await ServeAsync(stream, endpoint, () =>
                    {
                        pause = s_pause;
                        endpoint.Succeeded();
                    }).ConfigureAwait(false);
                }
            }
            catch (Exception error)
            {
                // No error may end the loop, because nothing would then renew the client's leases, including future ones.
                (failure, refusal) = (CallFailure.Reason(error), AsLastingRefusal(error));
                connection.NoteMembersIn(error);
            }

            if (failure is not null && !_closing.IsCancellationRequested)
            {
                if (!connection.TryReauthenticate(failure))
                {
                    endpoint?.Degrade(failure);
                    if (refusal is not null)
                    {
                        Array.ForEach(All(), lease => lease.Options.Responses?.TryComplete(refusal));
                    }
                }

                Array.ForEach(All(), lease => lease.Interrupt());
                connection.Log.LeasesReconnected(failure);
                ClientTelemetry.Resumptions.Add(1, new KeyValuePair<string, object?>("kind", "leases"));
                await Task.Delay(pause, _time, _closing.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                pause = DoublingPause.After(pause, s_longestPause);
            }
        }
    }

    /// <summary>
    /// Renews leases on a stream until it fails, and returns the reason. Returns null when there are no more leases.
    /// </summary>
    private async Task<string?> ServeAsync(AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream,
        Endpoint endpoint, Action answered)
    {
        DiscardRequests();
        Task reading = ReadAsync(stream.ResponseStream, answered);
        DuplexCalls.Abandon(reading);
        while (true)
        {
            Task added = Added();
            KeptLease[] leases = All();
            if (leases.Length == 0)
            {
                return null;
            }

            foreach (KeptLease lease in leases.Where(IsDue))
            {
                lock (_lock)
                {
                    lease.AskedAt = _time.GetTimestamp();
                }

                await stream.SendAsync(new LeaseKeepAliveRequest { ID = lease.Id }, _closing.Token)
                    .ConfigureAwait(false);
            }

            using var waited = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);
            Task time = Task.Delay(BeginSleep(leases), _time, waited.Token);
            Task first = await Task.WhenAny(reading, added, time).ConfigureAwait(false);
            await waited.CancelAsync().ConfigureAwait(false);
            _closing.Token.ThrowIfCancellationRequested();
            if (first == reading)
            {
                await reading.ConfigureAwait(false);
                return "the stream ended";
            }

            if (leases.Any(lease => lease.AskedAt is { } asked && _time.GetElapsedTime(asked) >= Patience(lease)))
            {
                connection.TokenStalls.ReportLate(endpoint, connection.Token);
                return "no response in time";
            }
        }
    }

    private async Task ReadAsync(IAsyncStreamReader<LeaseKeepAliveResponse> answers, Action answered)
    {
        while (await answers.MoveNext(_closing.Token).ConfigureAwait(false))
        {
            answered();
            LeaseKeepAliveResponse answer = answers.Current;
            KeptLease? lease;
            lock (_lock)
            {
                lease = _leases.GetValueOrDefault(answer.ID);
                lease?.Options.Responses?.TryWrite(answer);
                if (lease is not null && answer.TTL > 0)
                {
                    lease.Renew(TimeSpan.FromSeconds(answer.TTL));
                    lease = null;
                }
            }

            if (lease is not null)
            {
                lease.IsGone = true;
                Lose(lease);
            }
        }
    }

    /// <summary>
    /// Forgets the renewals that were in flight on an earlier stream. They will never be answered, so their leases become due
    /// again and are renewed on the new stream.
    /// </summary>
    private void DiscardRequests()
    {
        lock (_lock)
        {
            foreach (KeptLease lease in _leases.Values)
            {
                lease.AskedAt = null;
            }
        }
    }

    /// <summary>
    /// Stops renewing a lease, and signals its loss if <paramref name="isLoss"/> is true. Returns false if the lease was already
    /// removed.
    /// </summary>
    private bool Remove(KeptLease lease, bool isLoss = false)
    {
        lock (_lock)
        {
            // Compare the objects and not just the ids, because a resumed session may have registered a new object for the same
            // lease.
            if (_leases.GetValueOrDefault(lease.Id) != lease || !_leases.Remove(lease.Id))
            {
                return false;
            }

            // Raise the signal under the lock. Several threads may notice the expiry at once, and those that find the lease
            // already removed must also find the signal raised.
            if (isLoss)
            {
                lease.End.Raise(isLoss: true);
            }
        }

        lease.Dispose();
        ClientTelemetry.Leases.Add(-1);
        return true;
    }

    private void Lose(KeptLease lease)
    {
        if (Remove(lease, isLoss: true))
        {
            ClientTelemetry.LostLeases.Add(1);
            connection.Log.LeaseLost(lease.Id.ToString("x", CultureInfo.InvariantCulture));
        }
    }

    /// <summary>
    /// Converts an error to an <c>EtcdException</c> if it is a refusal that another member or a later attempt would repeat, such
    /// as a missing permission. Returns null for all other errors.
    /// </summary>
    private static EtcdException? AsLastingRefusal(Exception error) =>
        (error is RpcException call ? CallFailure.Translate(call) : error) is EtcdException { IsTransient: false } refusal
        && refusal.Is(ErrorTraits.Refused) && !refusal.Is(ErrorTraits.Shortage) ? refusal : null;

    private static bool IsDue(KeptLease lease) => lease.AskedAt is null && lease.UntilDue <= TimeSpan.Zero;

    /// <summary>
    /// How long the keeper waits for the answer to a renewal before it tries another member: a fifth of the time to live, kept
    /// between 0.5 and 5 seconds.
    /// </summary>
    private static TimeSpan Patience(KeptLease lease) =>
        TimeSpan.FromTicks(Math.Clamp(lease.Ttl.Ticks / 5, s_shortestPatience.Ticks, s_longestPatience.Ticks));

    /// <summary>
    /// The time until a lease has to be renewed or an answer is late. It is at least 50 ms, so that leases that are due at almost
    /// the same time are renewed together.
    /// </summary>
    private TimeSpan UntilNext(KeptLease[] leases)
    {
        TimeSpan next = leases.Min(lease => lease.AskedAt is { } asked ? UntilCheck(lease, _time.GetElapsedTime(asked))
            : lease.UntilDue);
        return next > s_pause ? next : s_pause;
    }

    /// <summary>
    /// Returns the time until the keeper must look again at a lease whose renewal has been in flight for <c>waited</c>. Normally
    /// that is when the response becomes late. But a response does not wake the loop in <c>ServeAsync</c>, so if the next renewal
    /// could be due before then, the loop wakes for that.
    /// </summary>
    private static TimeSpan UntilCheck(KeptLease lease, TimeSpan waited) =>
        (waited < lease.Interval && lease.Interval < Patience(lease) ? lease.Interval : Patience(lease)) - waited;

    private TimeSpan BeginSleep(KeptLease[] leases)
    {
        TimeSpan length = UntilNext(leases);
        lock (_lock)
        {
            _sleep = (_time.GetTimestamp(), length);
        }

        return length;
    }

    private KeptLease[] All()
    {
        lock (_lock)
        {
            return [.. _leases.Values];
        }
    }

    private Task Added()
    {
        lock (_lock)
        {
            _sleep = null;
            _added = _added.Task.IsCompleted ? new(TaskCreationOptions.RunContinuationsAsynchronously) : _added;
            return _added.Task;
        }
    }

    /// <summary>
    /// Returns true if no lease is left or the keeper is disposed. The background task must then end; <c>Keep</c> starts a new
    /// one for the next lease.
    /// </summary>
    private bool IsIdle()
    {
        lock (_lock)
        {
            if (_leases.Count > 0 && !_closing.IsCancellationRequested)
            {
                return false;
            }

            _running = null;
            return true;
        }
    }
}
