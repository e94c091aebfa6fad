using System.Collections.Concurrent;
using Quorate.Client.Leasing;

namespace Quorate.Client;

/// <summary>
/// <para>
/// Tracks the lock keys that a session no longer uses. If such a key reappeared, nobody would release it, and it would block its
/// lock for as long as the session lives. So a background loop looks for these keys among those attached to the session's lease.
/// There are two kinds:
/// </para>
/// <para>
/// A released key was deleted, and may be used again. A restore from a snapshot can bring it back, and it is then retired. The
/// loop checks for that whenever the renewal of the lease was interrupted, and also once in each time to live or each minute,
/// whichever is shorter, because a proxy can hide an interruption.
/// </para>
/// <para>
/// A retired key may exist or appear at any time, because its deletion failed or a put without an answer may still arrive. The
/// session never uses its name again, so the loop can delete it without any risk of deleting a lock that is held. It checks for
/// retired keys at least every two seconds.
/// </para>
/// </summary>
internal sealed class UnusedLockKeyCleaner(EtcdSession session)
{
    /// <summary>The most released keys to remember. It limits the memory of a session that keeps using new lock names.</summary>
    private const int MaxReleased = 10_000;

    private static readonly TimeSpan s_longestInterval = TimeSpan.FromMinutes(1);

    /// <summary>Completed to make the background loop check the lease's keys now, instead of after its pause.</summary>
    private volatile TaskCompletionSource _wanted = new();
    private int _isRunning;

    /// <summary>The creation revision that each released key last had. Access is guarded by locking the dictionary.</summary>
    private Dictionary<EtcdBytes, long> Released => session.Lease.ReleasedKeys;

    private ConcurrentDictionary<EtcdBytes, bool> Retired => session.Lease.RetiredKeys;

    public bool IsRetired(EtcdBytes key) => Retired.ContainsKey(session.Client.FullKey(key));

    /// <summary>
    /// Chooses the key for a new entry of a queue, and marks it as used. If the usual key is retired, a suffix is appended to
    /// make a name that is not.
    /// </summary>
    /// <returns>The key, and the creation revision with which it was last released; 0 if none is remembered.</returns>
    public (EtcdBytes Key, long LastCreated) Take(EtcdBytes usualKey)
    {
        lock (Released)
        {
            // The suffix is the number of retired keys. It cannot name a retired key, because retiring a key with this suffix
            // raises that number, and the number never falls.
            EtcdBytes key = IsRetired(usualKey) ? EtcdBytes.FromString($"{usualKey}-{Retired.Count}") : usualKey;
            Released.Remove(session.Client.FullKey(key), out long created);
            return (key, created);
        }
    }

    /// <param name="interruptions">
    /// How often the renewal of the lease had been interrupted before the key was taken. If that count has grown since, the
    /// cluster may have been restored, so the keys are checked at once.
    /// </param>
    public void Release(EtcdBytes key, long created, int interruptions)
    {
        lock (Released)
        {
            if (Released.Count < MaxReleased)
            {
                Released[session.Client.FullKey(key)] = created;
            }
        }

        StartLoop();
        if (interruptions != session.Lease.Interruptions)
        {
            Wake();
        }
    }

    public void Retire(EtcdBytes key)
    {
        Retired[session.Client.FullKey(key)] = true;
        StartLoop();
        Wake();
    }

    private void Wake() => _wanted.TrySetResult();

    private void StartLoop()
    {
        if (Interlocked.Exchange(ref _isRunning, 1) == 0)
        {
            session.Lease.Interrupted += Wake;
            _ = session.Client.CreateLoop($"The removal of unused lock keys of the lease {session.LeaseId:x}")
                .RunAsync(SweepRegularlyAsync, session.Lease.Left);
        }
    }

    private async Task SweepRegularlyAsync(CancellationToken cancellation)
    {
        TimeProvider time = session.Client.Options.TimeProvider;
        TimeSpan interval = session.Lease.Ttl < s_longestInterval ? session.Lease.Ttl : s_longestInterval;
        var backoff = new Backoff(time);
        for (bool isSettled = true; ; isSettled = await TrySweepAsync(cancellation).ConfigureAwait(false))
        {
            Task pause = isSettled && Retired.IsEmpty
                ? Task.Delay(interval, time, cancellation)
                : backoff.PauseAsync(cancellation);
            await Task.WhenAny(pause, _wanted.Task).ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
            if (_wanted.Task.IsCompleted)
            {
                (_wanted, backoff) = (new TaskCompletionSource(), new Backoff(time));
            }
        }
    }

    /// <summary>
    /// Lists the keys of the lease. A released key that is among them, and that the session has not taken again meanwhile, has
    /// come back and is retired. Then all retired keys in the list are deleted. Returns false if it has to be tried again.
    /// </summary>
    private async Task<bool> TrySweepAsync(CancellationToken cancellation)
    {
        Dictionary<EtcdBytes, long> before;
        lock (Released)
        {
            before = new(Released);
        }

        try
        {
            LeaseInfo? lease = await session.Client.GetLeaseAsync(session.LeaseId, withKeys: true, cancellation)
                .ConfigureAwait(false);
            lock (Released)
            {
                foreach (EtcdBytes key in lease?.Keys.Select(session.Client.FullKey) ?? [])
                {
                    if (before.TryGetValue(key, out long created) && Released.GetValueOrDefault(key, -1) == created)
                    {
                        Released.Remove(key);
                        Retired[key] = true;
                    }
                }
            }

            foreach (EtcdBytes key in lease?.Keys.Where(IsRetired) ?? [])
            {
                await new LeasedKey(session, key).DeleteAsync(cancellation).ConfigureAwait(false);
            }

            return true;
        }
        catch (EtcdException error) when (error.IsTransient || Retired.IsEmpty)
        {
            // A permanent error, such as a missing permission, is ignored while there is no retired key to delete. If there is
            // one, the filter lets the error propagate to the background loop, which logs it and starts again.
            return !error.IsTransient;
        }
    }
}
