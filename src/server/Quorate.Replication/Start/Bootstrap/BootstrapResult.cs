using Quorate.Mvcc.Backing;
using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>The state with which the loops begin, read from the disk or created by the first start.</summary>
internal sealed record BootstrapResult(ulong Id, Backend Backend, ClusterStore Cluster, WriteAheadLog Wal,
    SnapshotFiles Snapshots, LocalLineage Lineage)
{
    public HardState HardState { get; init; }

    public RaftLog Entries { get; init; } = new(0, 0, []);

    /// <summary>The configuration at the index <see cref="Applied"/>.</summary>
    public ConfState Configuration { get; init; } = ConfState.Empty;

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

    /// <summary>The peer URLs of the voters that this start has dropped by force, if it must watch them for a split.</summary>
    public IReadOnlyList<string> DroppedVoterUrls { get; init; } = [];

    /// <summary>
    /// Writes the initial entries of a new cluster, and returns the state with them. All its members write the same ones, without
    /// communicating. Entries that an interrupted first start has already written are kept.
    /// </summary>
    public BootstrapResult Found(RemoteCluster cluster)
    {
        (HardState state, Entry[] entries) = InitialLogEntries.Of(cluster.Members);
        Wal.Append(state, entries[(int)Entries.LastIndex..]);
        Wal.Sync();
        return this with { HardState = state, Entries = new RaftLog(0, 0, entries) };
    }

    /// <summary>Returns the state of a member that joins a running cluster, whose leader sends the log or a snapshot.</summary>
    public BootstrapResult Join(RemoteCluster cluster)
    {
        Cluster.SetReported(cluster.Members, Id);
        return this with { Remotes = [.. cluster.Members.Where(member => member.Id != Id)] };
    }
}
