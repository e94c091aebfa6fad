using Quorate.Mvcc;
using Quorate.Mvcc.Backing;

namespace Quorate.Replication.Applying;

/// <summary>Decides when the key index is stored for the next start. It belongs to the applier's thread.</summary>
internal sealed class KeyIndexSaveSchedule(MemberOptions options, Backend backend, Keyspace keyspace, DatabaseWorker committer)
{
    /// <summary>
    /// Storing the index is urgent once a start would have to read this many times <see cref="MemberOptions.StoredIndexBytes"/>
    /// of rows.
    /// </summary>
    private const int UrgentBytesFactor = 4;

    /// <summary>While storing the index is urgent, <see cref="MemberOptions.StoredIndexInterval"/> is divided by this.</summary>
    private const int UrgentIntervalDivisor = 30;

    private long? _lastStored;

    /// <summary>Lets the committer store the key index, if the next start would have to read many rows without it.</summary>
    public void StoreIfDue()
    {
        // A start after a crash has to be quick. So shorten the interval if many rows were written since the index was stored, or
        // if the database is large and a compaction may have invalidated the stored index.
        long many = UrgentBytesFactor * options.StoredIndexBytes;
        bool isUrgent = backend.NeedsStoredIndex(many)
            || (backend.Size >= many && backend.IsStoredIndexOlderThan(keyspace.CompactedRevision));
        TimeSpan interval = isUrgent ? options.StoredIndexInterval / UrgentIntervalDivisor : options.StoredIndexInterval;
        if ((isUrgent || backend.NeedsStoredIndex(options.StoredIndexBytes))
            && (_lastStored is not { } last || options.Time.GetElapsedTime(last) >= interval))
        {
            _lastStored = options.Time.GetTimestamp();
            keyspace.BeginStoringIndex();
            committer.Wake();
        }
    }

    /// <summary>Stores the key index at a clean stop, unless the next start has little to read without it.</summary>
    public void StoreAtStop() => keyspace.StoreIndex(options.StoredIndexBytes);
}
