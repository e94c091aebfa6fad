using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>
/// Limits the memory that applied entries take while a restart reads the write-ahead log. etcd saves snapshots by the number of
/// entries, so the log after its last snapshot can be larger than the heap even if the database is small.
/// </summary>
/// <remarks>
/// Only entries whose effects are in the database lose their payload, and these are never applied again. They must not be sent
/// either, because a follower would take them for empty entries. <see cref="CreateLog"/> therefore begins the log after the last
/// of them, and a follower that lacks one gets a snapshot. Entries about the membership and those of the v2 API keep their
/// payload, because the restart inspects them.
/// </remarks>
/// <param name="applied">The consistent index of the database.</param>
/// <param name="keptBytes">The size of the newest applied entries that stay available to lagging followers.</param>
internal sealed class AppliedEntryTrimmer(ulong applied, long keptBytes)
{
    private long _passedBytes;
    private int _next;
    private ulong _lastTrimmed;

    /// <summary>The original size of all entries up to the applied index, including any that were overwritten.</summary>
    public long AppliedBytes { get; private set; }

    /// <summary>Must be called whenever an entry was added to the end of the list, where it may have replaced others.</summary>
    public void Trim(List<Entry> entries)
    {
        if (entries[^1].Index > applied)
        {
            return;
        }

        if (entries.Count == 1)
        {
            // All earlier entries were replaced, or the log is read again after a repair.
            (AppliedBytes, _passedBytes, _lastTrimmed) = (0, 0, 0);
        }

        AppliedBytes += entries[^1].Data.Length;
        _next = Math.Min(_next, entries.Count - 1);
        for (; _next < entries.Count && AppliedBytes - _passedBytes > keptBytes; _next++)
        {
            Entry entry = entries[_next];
            _passedBytes += entry.Data.Length;
            if (IsClientRequest(entry))
            {
                entries[_next] = entry with { Data = default };
                _lastTrimmed = Math.Max(_lastTrimmed, entry.Index);
            }
        }
    }

    /// <param name="entries">The entries after the snapshot, which must reach the applied index.</param>
    public RaftLog CreateLog(WalSnapshot start, List<Entry> entries)
    {
        int dropped = (int)(Math.Max(_lastTrimmed, start.Index) - start.Index);
        return dropped == 0 ? new RaftLog(start.Index, start.Term, entries)
            : new RaftLog(_lastTrimmed, entries[dropped - 1].Term, entries[dropped..]);
    }

    private static bool IsClientRequest(Entry entry) => entry.Type == EntryType.Normal
        && EntryPayload.TryReadId(entry.Data.Span, out _, out bool isV2) && !isV2
        && EntryPayload.ReadMembership(entry.Data) is null;
}
