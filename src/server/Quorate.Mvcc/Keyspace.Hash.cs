using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;

namespace Quorate.Mvcc;

/// <summary>Hashes by which members compare their histories (spec 03 §4.5, 05 §9).</summary>
internal sealed partial class Keyspace
{
    /// <summary>Raised on the applier thread when the hash for a compaction is complete.</summary>
    public event Action<KeyHash>? CompactionHashed;

    /// <summary>
    /// The hashes that the last compactions have computed, newest last. Each covers the history between the previous compaction
    /// and its own, as it was before rows were removed. They are lost at a restart, and when a snapshot replaces the store.
    /// </summary>
    public IReadOnlyList<KeyHash> CompactionHashes => State.CompactionHashes;

    /// <summary>
    /// Computes the hash of the history up to a revision, in the same way as etcd. For 0, it covers the history up to the current
    /// revision. Throws an <see cref="EtcdErrors">etcd error</see> if the revision is compacted or in the future.
    /// </summary>
    public KeyHash HashKv(long revision) => HashAsync(revision, () => default).GetAwaiter().GetResult();

    /// <summary>Like <see cref="HashKv"/>, but with pauses that leave room for writes, if the history is large.</summary>
    public Task<KeyHash> HashKvAsync(long revision, TimeProvider time, CancellationToken cancellation)
    {
        var pace = new BackgroundPace(this, time);
        return HashAsync(revision, () => pace.CountAsync(BackgroundPace.BytesPerStep, cancellation));
    }

    /// <summary>
    /// Whether all versions of etcd compute the same hash at a revision from the same keys (spec 03 §4.5). They do not at the
    /// revision of the last compaction, for which some versions return a remembered hash. Nor do they after a compaction if etcd
    /// finds no row to keep at the hashed revision, because its hash then depends on how far the compaction has come. etcd keeps
    /// one row for each existing key, but not for a key that was deleted and put again within the revision. So this looks for a
    /// key whose newest put is older than the revision, or is its first change, which no deletion can precede.
    /// </summary>
    internal bool HasPortableHash(long revision)
    {
        IndexAndRowsView reading = BeginRead();
        try
        {
            return revision > Math.Max(reading.Compacted, 0) && (reading.Compacted <= 0 || reading.Root.Range([], null)
                .Any(history => history.TryGet(revision, out Revision newest) && (newest.Main < revision || newest.Sub == 0)));
        }
        finally
        {
            reading.Rows.Release();
        }
    }

    internal async Task<KeyHash> HashAsync(long revision, Func<ValueTask> afterStep)
    {
        await Loaded.ConfigureAwait(false);
        IndexAndRowsView reading = BeginRead();
        using var read = new MovableReadHold(OldStates, reading.View) { Holder = "hash", IsScanning = true };
        long current = reading.Revision;
        KeyHash known = reading.State.CompactionHashes.LastOrDefault(stored => stored.HashRevision == revision);
        if (revision > 0 && known.HashRevision > 0)
        {
            return known with { Revision = current };
        }

        if (revision > current)
        {
            throw EtcdErrors.FutureRevision;
        }

        long compacted = reading.Compacted;
        if (revision > 0 && revision < compacted)
        {
            throw EtcdErrors.Compacted;
        }

        long at = revision == 0 ? current : revision;
        var hash = new HistoryHash(() => read.Index, at, compacted);
        read.Require(new ReadPosition(compacted));
        for (long? next = HashFrom(0); next is not null; next = HashFrom(next.Value))
        {
            read.Register(OldStates);
            await afterStep().ConfigureAwait(false);
        }

        return new KeyHash(hash.Value, at, compacted, current);

        long? HashFrom(long from)
        {
            using Lock.Scope step = read.Enter();
            return read.View.VisitSome(from, int.MaxValue, BackgroundPace.BytesPerStep, hash.Add);
        }
    }
}
