using Google.Protobuf;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Leasing;
using Quorate.CommandLine;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// The lock or the leadership that a command holds, with its lease. It waits for the lock in the client library's
/// <c>LockQueue</c>, which resumes at another member after a failure. A call of the server's lock or election service cannot be
/// resumed like that: the member that had the first call deletes the waiter's key when it notices the cancellation, even if that
/// key holds the lock by then.
/// </summary>
internal sealed class HeldLockOrLeadership : IAsyncDisposable
{
    private const long DefaultTtl = 60;

    /// <summary>
    /// The time limit for one call that releases the lock, and the least time for all of them. It is long enough to get past a
    /// member that hangs, or an election.
    /// </summary>
    private static readonly TimeSpan s_patientTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The time limit for revoking the lease, and for releasing the lock after a signal. If these calls fail, the lease expires
    /// by itself.
    /// </summary>
    private static readonly TimeSpan s_releaseTimeout = TimeSpan.FromSeconds(1);

    private readonly EtcdClient _client;
    private readonly EtcdSession _session;

    private HeldLockOrLeadership(EtcdClient client, EtcdSession session) => (_client, _session) = (client, session);

    public ByteString Key { get; private set; } = ByteString.Empty;

    /// <summary>The revision of the cluster when the lock was acquired.</summary>
    public long Revision { get; private set; }

    /// <summary>
    /// Cancelled when the lease has ended or the lock's key was deleted. It is also cancelled when the lease was not renewed in
    /// time, if the <c>RenewalOptions</c> set such a time.
    /// </summary>
    public CancellationToken Lost { get; private set; }

    /// <summary>The time to live that the cluster has granted.</summary>
    public TimeSpan Ttl => _session.Lease.Ttl;

    /// <summary>The time until the lease may expire, counted from its last confirmed renewal.</summary>
    private TimeSpan TimeLeft => Ttl - _client.Options.TimeProvider.GetElapsedTime(_session.Lease.RenewedAt);

    /// <summary>Waits for the lock. It gives up once no member has renewed the lease for its whole time to live.</summary>
    /// <param name="ttl">The time to live of the lease in seconds; 0 or less for the default.</param>
    /// <param name="renewal">Decides when <see cref="Lost"/> gives up on a lease that cannot be renewed.</param>
    /// <param name="wait">Ends the wait for other holders, after one last look at the queue.</param>
    /// <exception cref="CommandException">The lock is still held when <paramref name="wait"/> is cancelled.</exception>
    public static async Task<HeldLockOrLeadership> AcquireAsync(EtcdClient client, byte[] name, EtcdBytes value, long ttl,
        RenewalOptions renewal, CancellationToken cancellation, CancellationToken wait = default)
    {
        // The grant is marked as a read, so that the client may repeat it at another member. At worst that leaves a second lease,
        // which has no keys and expires.
        var grant = new LeaseGrantRequest { TTL = ttl > 0 ? ttl : DefaultTtl };
        TimeProvider time = client.Options.TimeProvider;
        long asked = 0;
        LeaseGrantResponse granted = await client.CallAsync(grant, (calls, options, request) =>
        {
            asked = time.GetTimestamp();
            return new Lease.LeaseClient(calls).LeaseGrantAsync(request, options);
        }, isRead: true, cancellation).ConfigureAwait(false);
        long start = renewal.TrustedPart < 1 ? asked : time.GetTimestamp();

        // The name of a queue is a string, but the name of this lock may be any bytes. It is therefore used as the client's
        // namespace, which prefixes all keys, and the queue gets an empty name.
        var session = new EtcdSession(client.InNamespace(name),
            client.Connection.Leases.Keep(granted.ID, TimeSpan.FromSeconds(granted.TTL), start, renewal));
        var held = new HeldLockOrLeadership(client, session);
        try
        {
            // The cancellation token ends only the wait for this task. Cancelling the acquisition itself would take time, because
            // it would first leave the queue. The waiter's key is removed anyway when the lease ends.
            Task<LockQueueEntry?> acquiring = LockQueueEntry.AcquireAsync(session, ownsSession: true,
                new LockQueue("") { CountsAllKeys = true }, value, wait, CancellationToken.None).WaitAsync(cancellation);
            await held.WaitWhileRenewedAsync(acquiring).ConfigureAwait(false);
            if (!acquiring.IsCompleted)
            {
                throw EtcdErrors.SessionExpired;
            }

            if (await acquiring.ConfigureAwait(false) is not { } entry)
            {
                throw new CommandException(ExitCodes.LockHeld, $"the lock {GoText.Quote(GoText.FromBytes(name))} is still held");
            }

            (held.Key, held.Revision, held.Lost) = (session.Client.FullKey(entry.Key).Wire, entry.AcquiredAt, entry.Ended);
            return held;
        }
        catch
        {
            await held.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Waits until a task has ended in any way, or until the lease may have expired.</summary>
    public async Task WaitWhileRenewedAsync(Task task)
    {
        while (!task.IsCompleted && TimeLeft is { Ticks: > 0 } left)
        {
            await task.WaitAsync(left).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Releases the lock by deleting its key. Each holder has a key of its own, so a request that arrives late cannot release the
    /// lock of a later holder. It retries for one TTL, after which a working cluster has expired the lease. If the lock was safe
    /// until this call, it then only warns, because the work under the lock has not failed.
    /// </summary>
    /// <param name="hurry">Cancelled when the user asks the command to end, so that it must not wait for long.</param>
    /// <returns>
    /// False if the lock was lost, which a missing key shows. A missing key does not count if the lease had not expired at the
    /// start, and an earlier attempt or the expiry may have deleted the key since.
    /// </returns>
    public async Task<bool> ReleaseAsync(CancellationToken hurry)
    {
        int attempts = 0;
        bool wasSafe = TimeLeft > TimeSpan.Zero;
        TimeProvider time = _client.Options.TimeProvider;
        var backoff = new Backoff(time);
        using var limit = new CancellationTokenSource(Ttl > s_patientTimeout ? Ttl : s_patientTimeout, time);
        using CancellationTokenRegistration hurrying = hurry.Register(() => limit.CancelAfter(s_releaseTimeout));
        while (!limit.IsCancellationRequested)
        {
            try
            {
                var delete = new DeleteRangeRequest { Key = Key };
                DeleteRangeResponse response = await _client.CallAsync(delete, (calls, options, request) =>
                {
                    attempts++;
                    return new KV.KVClient(calls).DeleteRangeAsync(request, options);
                }, isRead: true, limit.Token, s_patientTimeout).ConfigureAwait(false);
                return response.Deleted > 0 || (wasSafe && (attempts > 1 || TimeLeft <= TimeSpan.Zero));
            }
            catch (Exception error) when (error is EtcdException { IsTransient: true } or OperationCanceledException)
            {
                await backoff.PauseAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }

        await Console.Error.WriteLineAsync("Warning: no member has released the lock; it ends with its lease")
            .ConfigureAwait(false);
        return wasSafe && !hurry.IsCancellationRequested ? true
            : throw new EtcdException(StatusCode.DeadlineExceeded, "context deadline exceeded");
    }

    /// <summary>Revokes the lease.</summary>
    public async ValueTask DisposeAsync() => await _session.DisposeAsync().AsTask().WaitAsync(s_releaseTimeout)
        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
