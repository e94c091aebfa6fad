using Quorate.Mvcc.Backing;
using Quorate.Raft;
using Quorate.Replication.Membership;
using Quorate.Server.Membership;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Starting;

/// <summary>The state with which the loops begin, read from the disk or created by the first start.</summary>
internal sealed record Bootstrapped
{
    public required ulong Id { get; init; }

    public required Backend Backend { get; init; }

    public required ClusterStore Cluster { get; init; }

    public required WriteAheadLog Wal { get; init; }

    public required SnapshotFiles Snapshots { get; init; }

    public required LocalHistory History { get; init; }

    public required HardState HardState { get; init; }

    public required RaftLog Entries { get; init; }

    /// <summary>The configuration at the index <see cref="Applied"/>.</summary>
    public required ConfState Configuration { get; init; }

    /// <summary>The last index whose effects are in the database and in <see cref="Configuration"/>.</summary>
    public ulong Applied { get; init; }

    public ulong AppliedTerm { get; init; }

    public ulong SnapshotIndex { get; init; }

    /// <summary>Members that peers have reported to a joining member, which has no log yet.</summary>
    public IReadOnlyList<ClusterMember> Remotes { get; init; } = [];

    /// <summary>Whether a log existed before this start.</summary>
    public bool IsRestart { get; init; }
}
