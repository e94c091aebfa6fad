using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>
/// Makes one member a cluster of its own, for --force-new-cluster and "etcdutl recover" (spec 04 §8.9). It keeps every entry of
/// the log, because any of them may have been acknowledged without this member knowing, and appends changes of the membership.
/// </summary>
/// <remarks>
/// Only applying a change shows whether it is valid. So this appends every change that may be needed; a needless one has no
/// effect.
/// </remarks>
internal sealed class ForcedRecovery
{
    /// <summary>
    /// A placeholder for this member's peer URL until the other members are removed. One of them may be listed with the real URL,
    /// and adding a member with a duplicate URL would be refused.
    /// </summary>
    private const string InterimUrl = "http://127.0.0.1:0";

    private readonly ulong _own;
    private readonly ClusterView _applied;
    private readonly ConfChange[] _pending;
    private readonly HardState _end;

    /// <param name="applied">The membership in the database.</param>
    /// <param name="pending">The entries of the log whose effects are not in the database.</param>
    /// <param name="last">The index and term of the log's last entry.</param>
    public ForcedRecovery(ulong own, ClusterView applied, IEnumerable<Entry> pending, HardState state,
        (ulong Index, ulong Term) last)
    {
        _own = own;
        _applied = applied;
        _pending = [.. pending.Where(entry => entry.Type == EntryType.ConfChange)
            .Select(entry => RaftWire.DecodeConfChange(entry.Data))];
        _end = new HardState(Math.Max(Math.Max(state.Term, last.Term), 1), own, last.Index);
    }

    /// <summary>
    /// Whether the database or the log removes this member. No later entry can undo that, so <c>WalRebuilder</c> must
    /// write a new log before the recovery.
    /// </summary>
    public bool IsRemoved => _applied.Removed.Contains(_own) || Pending(ConfChangeType.RemoveNode).Contains(_own);

    /// <summary>
    /// Whether the database lists this member, or a later entry of the log adds it. A member that is joining may not have
    /// received its own addition.
    /// </summary>
    public bool IsListed => Ids.Contains(_own);

    /// <summary>Whether this member is the only one at the end of its log, so that the recovery drops nobody.</summary>
    public bool IsAlone => IsListed && !Others.Except(Pending(ConfChangeType.RemoveNode)).Any();

    /// <summary>Whether the database lists other members, and the log removes them all.</summary>
    public bool RemovesAllAppliedPeers => _applied.Members.Keys.Except([_own]).ToArray() is [_, ..] peers
        && !peers.Except(Pending(ConfChangeType.RemoveNode)).Any();

    /// <summary>
    /// Whether every quorum of the applied configuration and of each later one includes this member. No entry was then committed
    /// without it, and so no configuration that its log lacks has taken effect.
    /// </summary>
    /// <remarks>An invalid change can only make this count more voters than there are, or lose this member.</remarks>
    public bool IsInEveryQuorum
    {
        get
        {
            HashSet<ulong> voters = [.. _applied.ToConfState().Voters];
            foreach (ConfChange change in _pending)
            {
                if (!IsNeededBy(voters, _own))
                {
                    return false;
                }

                if (change.Type == ConfChangeType.AddNode)
                {
                    voters.Add(change.NodeId);
                }
                else if (change.Type == ConfChangeType.RemoveNode)
                {
                    voters.Remove(change.NodeId);
                }
            }

            return IsNeededBy(voters, _own);
        }
    }

    /// <summary>Every peer URL that the database or the log has for a member other than this one.</summary>
    public IEnumerable<string> UrlsOfPeers => Peers.SelectMany(member => member.PeerUrls);

    /// <summary>Those of <see cref="UrlsOfPeers"/> whose member is a voter in the database, or becomes one in the log.</summary>
    public IEnumerable<string> UrlsOfVoters => Peers.Where(member =>
            _applied.Voters.Any(voter => voter.Id == member.Id) || Pending(ConfChangeType.AddNode).Contains(member.Id))
        .SelectMany(member => member.PeerUrls).Distinct();

    private IEnumerable<ClusterMember> Peers => _pending.Where(change => change.Context.Length > 0)
        .Select(change => ClusterMember.FromJson(change.Context.Span) with { Id = change.NodeId }).Concat(_applied.Sorted)
        .Where(member => member.Id != _own);

    private IEnumerable<ulong> Ids =>
        _applied.Members.Keys.Union(Pending(ConfChangeType.AddNode)).Union(Pending(ConfChangeType.AddLearnerNode));

    private IEnumerable<ulong> Others => Ids.Where(id => id != _own).Order();

    private bool MayBeLearner => _applied.Members.GetValueOrDefault(_own) is { IsLearner: true }
        || Pending(ConfChangeType.AddLearnerNode).Contains(_own);

    /// <summary>Whether these voters have no majority without the given one.</summary>
    public static bool IsNeededBy(IReadOnlyCollection<ulong> voters, ulong id) => voters.Contains(id) && voters.Count <= 2;

    /// <summary>
    /// Stores a new lineage, which tells the recovered cluster from its original, and appends the membership changes to the log.
    /// It lifts a fence. Returns the hard state and the entries that it has written and synced.
    /// </summary>
    /// <param name="peerUrls">New peer URLs of the member; null keeps them. Required unless it <see cref="IsListed"/>.</param>
    public (HardState State, Entry[] Entries) Write(WriteAheadLog log, LineageFile lineage, Random random,
        IReadOnlyList<string>? peerUrls)
    {
        Entry[] entries = [.. Changes(peerUrls).Select((change, offset) =>
            new Entry(_end.Term, _end.Commit + (ulong)offset + 1, EntryType.ConfChange, RaftWire.Encode(change)))];
        HardState state = _end with { Commit = _end.Commit + (ulong)entries.Length };

        // Write the new lineage first. Otherwise a crash could leave the changed log with the old lineage, and the former peers
        // would accept this member although its log contradicts theirs. Peers that run Go etcd know no lineage, so a fence stays
        // until the removals are durable.
        Lineage recovered = Lineage.Recovered(lineage.Read(), random);
        (string Advice, string? Error)? fence = lineage.ReadFence();
        lineage.Write(recovered, fence?.Advice ?? "", fence?.Error ?? "");
        log.Append(state, entries);
        log.Sync();
        if (fence is not null)
        {
            lineage.Write(recovered);
        }

        return (state, entries);
    }

    private IEnumerable<ConfChange> Changes(IReadOnlyList<string>? peerUrls)
    {
        var own = new ClusterMember(_own, peerUrls ?? [InterimUrl], "", [], IsLearner: false);

        // The member must be a voter before the removals, because the last voter cannot be removed.
        if (!IsListed)
        {
            yield return new ConfChange(0, ConfChangeType.AddNode, _own, (own with { PeerUrls = [InterimUrl] }).ToJson());
        }
        else if (MayBeLearner)
        {
            yield return new ConfChange(0, ConfChangeType.AddNode, _own, own.ToJson(isPromotion: true));
        }

        foreach (ulong id in Others)
        {
            yield return new ConfChange(0, ConfChangeType.RemoveNode, id, default);
        }

        if (peerUrls is not null)
        {
            yield return new ConfChange(0, ConfChangeType.UpdateNode, _own, own.ToJson());
        }
    }

    private IEnumerable<ulong> Pending(ConfChangeType type) =>
        _pending.Where(change => change.Type == type).Select(change => change.NodeId);
}
