using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Applying;

/// <summary>Recognises entries that are applied in less time than another thread takes to wake up.</summary>
internal static class QuickEntries
{
    private const int MaxEntries = 16;
    private const int MaxBytes = 4096;

    /// <summary>Whether the entries are this member's own, few and small, and touch single keys only.</summary>
    public static bool AreQuick(IReadOnlyList<Entry> entries, ProposalTable proposals)
    {
        bool areQuick = entries.Count <= MaxEntries;
        for (int index = 0; areQuick && index < entries.Count; index++)
        {
            areQuick = entries[index] is { Type: EntryType.Normal, Data: { Length: <= MaxBytes } data }
                && EntryPayload.TryReadId(data.Span, out ulong id, out _) && IsQuick(proposals.Find(id)?.Request);
        }

        return areQuick;
    }

    private static bool IsQuick(InternalRaftRequest? request) => request switch
    {
        { Put: not null } => true,
        { Txn: { } txn } => txn.Compare.All(compare => compare.RangeEnd.IsEmpty) && txn.Success.All(IsOfOneKey)
            && txn.Failure.All(IsOfOneKey),
        _ => false,
    };

    private static bool IsOfOneKey(RequestOp operation) => operation
        is { RequestPut: not null } or { RequestRange.RangeEnd.IsEmpty: true } or { RequestDeleteRange.RangeEnd.IsEmpty: true };
}
