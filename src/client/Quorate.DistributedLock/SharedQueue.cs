using System.Globalization;
using Quorate.Client;

namespace Quorate.DistributedLock;

/// <summary>
/// Admits several holders at a time, for semaphores and reader-writer locks. Each waiting process puts a key with its own lease;
/// the creation revisions of the keys give the order. Every process decides from these keys alone who has entered, so all of them
/// reach the same result.
/// </summary>
/// <param name="role">Whether the caller is a reader, a writer or a holder of a semaphore.</param>
/// <param name="maxHolders">The size of the semaphore.</param>
internal sealed class SharedQueue(EtcdClient client, string prefix, TimeSpan ttl, string role, int maxHolders = 1) : LockQueue
{
    public const string Reader = "reader";
    public const string Writer = "writer";
    public const string Holder = "holder";

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(250);

    protected override async Task<EtcdDistributedSynchronizationHandle?> EnterAsync(bool waits, CancellationToken cancellation)
    {
        EtcdSession session = await client.OpenSessionAsync(ttl, cancellation).ConfigureAwait(false);
        long? revision = null;
        try
        {
            string key = prefix + ((ulong)session.LeaseId).ToString("x", CultureInfo.InvariantCulture);
            await PutAsync(key, session.LeaseId, cancellation).ConfigureAwait(false);
            revision = await WaitAsync(key, waits, session, cancellation).ConfigureAwait(false);
            return revision is { } entered
                ? new EtcdDistributedSynchronizationHandle(session, session.Lost, key, entered) : null;
        }
        finally
        {
            if (revision is null)
            {
                await session.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    private async Task PutAsync(string key, long lease, CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                await client.PutAsync(key, role, lease, cancellation).ConfigureAwait(false);
                return;
            }
            catch (EtcdException error) when (error.IsTransient && error.MayHaveHappened)
            {
                // Put the key again. If it exists already, it keeps its position in the queue.
            }
        }
    }

    /// <returns>The creation revision of the key, or null if the caller may not enter now and does not wait.</returns>
    private async Task<long?> WaitAsync(string key, bool waits, EtcdSession session, CancellationToken cancellation)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, session.Lost);
        try
        {
            while (true)
            {
                try
                {
                    RangeResult queue = await client.RangeAsync(KeyRange.Prefix(prefix),
                        new RangeOptions { SortBy = SortField.CreateRevision }, either.Token).ConfigureAwait(false);
                    EtcdPair own = queue.Pairs.FirstOrDefault(pair => pair.KeyText == key) ?? throw Lost();
                    if (FindBlocking(queue.Pairs.TakeWhile(pair => pair != own)) is not { } blocking)
                    {
                        return own.CreateRevision;
                    }

                    if (!waits)
                    {
                        return null;
                    }

                    await WaitForDeletionAsync(blocking, queue.Revision, either.Token).ConfigureAwait(false);
                }
                catch (EtcdException error) when (waits && (error.IsTransient || error is EtcdCompactedException))
                {
                    // The key keeps its position for as long as the lease lives, so it is safe to read the queue again.
                    await Task.Delay(s_pause, either.Token).ConfigureAwait(false);
                }
            }
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw Lost();
        }
    }

    /// <summary>Returns the keys of which one must be deleted before the caller may enter, or null if it may enter now.</summary>
    /// <param name="earlier">The pairs that are in front of the caller.</param>
    private KeyRange? FindBlocking(IEnumerable<EtcdPair> earlier)
    {
        if (role == Holder)
        {
            return earlier.Count() < maxHolders ? default(KeyRange?) : KeyRange.Prefix(prefix);
        }

        EtcdPair? last = earlier.LastOrDefault(pair => role == Writer || pair.ValueText == Writer);
        return last is null ? default(KeyRange?) : KeyRange.Single((EtcdBytes)last.Key);
    }

    private async Task WaitForDeletionAsync(KeyRange range, long revision, CancellationToken cancellation)
    {
        var options = new WatchOptions { StartRevision = revision + 1, DeletesOnly = true };
        await foreach (WatchBatch batch in client.WatchAsync(range, options, cancellation).ConfigureAwait(false))
        {
            if (batch.Events.Count > 0)
            {
                return;
            }
        }
    }

    private static EtcdException Lost() => new(Grpc.Core.StatusCode.Unavailable,
        "the place in the queue was lost: its lease expired because no member could be reached, or was revoked");
}
