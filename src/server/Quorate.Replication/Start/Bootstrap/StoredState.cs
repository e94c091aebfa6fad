using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Rules;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>
/// What the log and the database of a member say, and the facts for <see cref="StartRules"/> that follow. A starting member and
/// the offline tools both judge a directory through it, so they cannot disagree. It changes no file.
/// </summary>
internal sealed class StoredState
{
    private readonly MemberOptions _options;
    private readonly Snapshot? _snapshot;
    private readonly bool _isComplete;
    private readonly bool _hasRunQuorate;

    /// <param name="before">
    /// The snapshot that precedes the log's entries, if any, and whether that snapshot and the entries together contain every
    /// change of the membership.
    /// </param>
    public StoredState(MemberOptions options, Backend backend, WalSnapshot start, WalContents log,
        (Snapshot? Snapshot, bool IsComplete) before)
    {
        (_snapshot, _isComplete) = before;
        _options = options;
        _hasRunQuorate = backend.WasLastWrittenByQuorate || options.Record.Lineage.Exists;
        Start = start;
        Entries = log.Entries;
        HardState = log.HardState;
        DatabaseIndex = backend.ConsistentIndex;
        Metadata metadata = Metadata.Parser.ParseFrom(log.Metadata);
        Id = metadata.NodeID;
        Cluster = new ClusterStore(metadata.ClusterID, backend, options.MaxLearners);
        ListedMembers = Cluster.View.Sorted;
        if (_isComplete)
        {
            MembershipReplay.Restore(Cluster, backend, _snapshot, Entries);
        }

        Applied = Cluster.View;
        Version = DataVersion.Of(backend, Applied.Version, Pending.Where(entry => entry.Index <= HardState.Commit));
        Recovery = new ForcedRecovery(Id, Applied, Pending, HardState, (LastIndex, LastTerm));
        Lineage = options.Record.Lineage.Read();

        // Only a restore makes a snapshot of term 1 without entries after it. Quorate's restore also stores a lineage, which
        // tells the restored cluster from its original. If there is none, another tool has restored this directory.
        IsRestoredElsewhere = start.Term == 1 && Entries.Count == 0 && Lineage is null;
        if (IsRestoredElsewhere)
        {
            Lineage = Lineage.RestoredElsewhere;
        }
    }

    public ulong Id { get; }

    /// <summary>The log's record of the last snapshot.</summary>
    public WalSnapshot Start { get; }

    /// <summary>The entries after <see cref="Start"/>.</summary>
    public List<Entry> Entries { get; }

    public HardState HardState { get; }

    /// <summary>The index of the last entry whose effects are in the database.</summary>
    public ulong DatabaseIndex { get; }

    public ClusterStore Cluster { get; }

    /// <summary>The members in the database, before <see cref="MembershipReplay"/> has corrected them.</summary>
    public IReadOnlyList<ClusterMember> ListedMembers { get; }

    /// <summary>The membership at <see cref="DatabaseIndex"/>.</summary>
    public ClusterView Applied { get; }

    public DataVersion Version { get; }

    public ForcedRecovery Recovery { get; }

    public Lineage? Lineage { get; }

    public bool IsRestoredElsewhere { get; }

    public ulong LastIndex => Entries.Count > 0 ? Entries[^1].Index : Start.Index;

    public ulong LastTerm => Entries.Count > 0 ? Entries[^1].Term : Start.Term;

    /// <summary>The entries whose effects are not in the database.</summary>
    public IEnumerable<Entry> Pending => Entries.Where(entry => entry.Index > DatabaseIndex);

    public bool HasV2Keys => V2DataDetector.AreIn(_snapshot, Entries);

    /// <summary>
    /// Whether the first start was interrupted after it had created the log. A member stores a term before it votes or
    /// acknowledges anything, so without a hard state it has promised nothing, and may begin again.
    /// </summary>
    public bool IsUnfinished => HardState.IsEmpty && Start.Index == 0 && DatabaseIndex == 0;

    /// <summary>Whether a forced recovery has removed all other members in the log, but not yet in the database.</summary>
    public bool HasUnappliedRecovery => Lineage is { Origin: LineageOrigin.Recovered } && Recovery.RemovesAllAppliedPeers;

    public bool HasUnconfirmedMembers => !_isComplete
        && !MembershipReplay.IsKnownWithoutDocument(Applied, Start, Entries.Where(entry => entry.Index <= DatabaseIndex));

    /// <inheritdoc cref="MembershipReplay.FindFormerMembers"/>
    public ClusterMember[] FormerMembers => _isComplete ? MembershipReplay.FindFormerMembers(Applied, _snapshot, Entries) : [];

    /// <summary>
    /// The voters before the last applied entry. If that is a change, a leader counts their majorities until it has applied it.
    /// </summary>
    private ulong[] FormerVoters
    {
        get
        {
            IReadOnlyList<ulong> voters = Applied.ToConfState().Voters;
            return Entries.Where(entry => entry.Index == DatabaseIndex && entry.Type == EntryType.ConfChange)
                .Select(entry => RaftWire.DecodeConfChange(entry.Data)).ToArray() switch
            {
                [{ Type: ConfChangeType.RemoveNode } removal] => [.. voters.Union([removal.NodeId])],
                [{ Type: ConfChangeType.AddNode } addition] => [.. voters.Except([addition.NodeId])],
                _ => [.. voters],
            };
        }
    }

    public DataFacts ReadFacts() => new()
    {
        IsOfNewerVersion = Version.IsNewerThan(_options.CompatVersion),
        WouldLoseV2Keys = !_options.DropsV2Keys && !_options.Record.V2Loss.Exists && HasV2Keys,
        HasUnconfirmedMembers = HasUnconfirmedMembers,
        HasLostLogEnd = DatabaseIndex > LastIndex,
        ListsFormerMembers = FormerMembers.Length > 0,
        HasRunQuorate = _hasRunQuorate,
        IsFlagSpent = _options.Record.Forced.Exists,
        HasPeerGoneOn = _options.Record.HasPeerGoneOn,
        IsRemoved = Recovery.IsRemoved,
        IsAlone = Recovery.IsAlone,
        IsInEveryQuorum = Recovery.IsInEveryQuorum && ForcedRecovery.IsNeededBy(FormerVoters, Id),
    };
}
