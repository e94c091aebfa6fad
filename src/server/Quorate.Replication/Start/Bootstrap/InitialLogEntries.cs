using Quorate.Raft.Messages;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>The log with which every member of a new cluster begins: one entry for each member.</summary>
internal static class InitialLogEntries
{
    public static (HardState State, Entry[] Entries) Of(IReadOnlyList<ClusterMember> members)
    {
        Entry[] entries = [.. members.OrderBy(member => member.Id).Select((member, index) =>
            new Entry(1, (ulong)index + 1, EntryType.ConfChange,
                RaftWire.Encode(new ConfChange(0, ConfChangeType.AddNode, member.Id, member.ToJson()))))];
        return (new HardState(1, 0, (ulong)entries.Length), entries);
    }
}
