using Quorate.Mvcc.Backing;
using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Starting;

/// <summary>The state with which the loops begin, read from the disk or created by the first start.</summary>
internal sealed record BootstrapResult
{
    public required ulong Id { get; init; }

    public required Backend Backend { get; init; }

    public required ClusterStore Cluster { get; init; }

    public required WriteAheadLog Wal { get; init; }

    public required SnapshotFiles Snapshots { get; init; }

    public required LocalLineage Lineage { get; init; }

    public required HardState HardState { get; init; }

    public required RaftLog Entries { get; init; }

    /// <summary>Whether the database has just been taken from another member.</summary>
    public bool IsRepaired { get; init; }

    /// <summary>The configuration at the index <see cref="Applied"/>.</summary>
    public required ConfState Configuration { get; init; }

    /// <summary>The last index whose effects are in the database and in <see cref="Configuration"/>.</summary>
    public ulong Applied { get; init; }

    public ulong AppliedTerm { get; init; }

    public ulong SnapshotIndex { get; init; }

    /// <summary>
    /// The size in bytes of the entries after <see cref="SnapshotIndex"/>, up to and including <see cref="Applied"/>. They count
    /// towards the next snapshot.
    /// </summary>
    public long AppliedBytes { get; init; }

    /// <summary>
    /// If this member is joining: the other members, as its peers have reported them. It has no entries yet from which it could
    /// learn them. For every other start, the list is empty.
    /// </summary>
    public IReadOnlyList<ClusterMember> Remotes { get; init; } = [];

    /// <summary>
    /// Whether the member continues from an existing log. It is false for a first start, and for one that completes an
    /// interrupted first start.
    /// </summary>
    public bool IsRestart { get; init; }

    public IReadOnlyList<string> StoredPeerUrls => Cluster.View.Members.GetValueOrDefault(Id)?.PeerUrls ?? [];

    /// <summary>Whether a forced recovery has removed all other members in the log, but not yet in the database.</summary>
    public bool HasUnappliedRecovery()
    {
        HashSet<ulong> others = [.. Cluster.View.Members.Keys.Where(member => member != Id)];
        if (others.Count == 0 || Lineage.Current is not { Origin: LineageOrigin.Recovered })
        {
            return false;
        }

        for (ulong index = Applied + 1; index <= Entries.LastIndex; index++)
        {
            if (Entries[index].Type == EntryType.ConfChange
                && RaftWire.DecodeConfChange(Entries[index].Data) is { Type: ConfChangeType.RemoveNode } removal)
            {
                others.Remove(removal.NodeId);
            }
        }

        return others.Count == 0;
    }

    /// <summary>
    /// Writes the initial entries of a new cluster, one for each member, and returns the state with them. Entries that an
    /// interrupted first start has already written are checked and kept.
    /// </summary>
    public BootstrapResult Forming(IReadOnlyList<ClusterMember> members)
    {
        (HardState state, Entry[] entries) = InitialLogEntries.Of(members);
        int known = (int)Entries.LastIndex;
        bool IsOther(int index) => !Entries[(ulong)index + 1].Data.Span.SequenceEqual(entries[index].Data.Span);
        if (known > entries.Length || Enumerable.Range(0, known).Any(IsOther))
        {
            throw new BootstrapException("the log has other first entries");
        }

        Wal.Append(state, entries[known..]);
        Wal.Sync();
        return this with { HardState = state, Entries = new RaftLog(0, 0, entries), IsRestart = false };
    }

    public BootstrapResult Joining(RemoteCluster remote)
    {
        Cluster.SetReported(remote.Members, Id);
        return this with { Remotes = [.. remote.Members.Where(member => member.Id != Id)], IsRestart = false };
    }
}
