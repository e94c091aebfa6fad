using Quorate.Mvcc.Leasing;
using Quorate.Raft;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Replication.Loop;

/// <summary>
/// Follows the core's role and leader: publishes them to the other threads, and begins and ends what only a leader does. Only the
/// member loop uses this class.
/// </summary>
/// <remarks>
/// <para>
/// Leases: only a leader measures their expiry, and it begins only after it has applied the first entry of its term. By then it
/// has applied every grant, revocation and checkpoint of earlier leaders that will ever be committed. Renewals are not in the
/// log, so it must assume that each lease was renewed just before the election, and gives it its full TTL again, or the time that
/// a checkpoint has recorded. It stops measuring when its term ends, even if it wins the next one, because another leader may
/// have renewed leases in between. Deadlines that outlived a term would end leases whose holders still rely on them.
/// </para>
/// <para>
/// Local reads: a leader that is the only member needs no ReadIndex request, because nobody else can be elected or acknowledge a
/// write. It must first have applied all that earlier leaders and removed members may have acknowledged. The shortcut ends in the
/// step in which the core learns of a new member, and so before that member is sent any entry. Learners end it too, because a
/// learner may apply and acknowledge a write before the leader has applied it.
/// </para>
/// </remarks>
internal sealed class LeadershipTracker(MemberContext local, RaftNode node, ILoopCallbacks owner, Lessor leases,
    ReadIndexBatcher reads, FairProposalScheduler proposals)
{
    private readonly MemberState _state = local.State;
    private ulong _leadingTerm;
    private bool _leaderEntryApplied;
    private bool _isAlone;

    /// <summary>
    /// The commit index when the configuration last changed, or when this member last began to lead. Local reads wait until it is
    /// applied, because a removed member may have applied and acknowledged entries up to it, even those after its removal.
    /// </summary>
    private ulong _committedAtChange;

    public HeartbeatMonitor Heartbeats { get; } = new(local);

    public void HandleRoleChange()
    {
        bool leads = node.Role == RaftRole.Leader;
        if (_state.Leads && (!leads || _leadingTerm != node.Term))
        {
            leases.Demote();
            _leaderEntryApplied = false;
            Heartbeats.Reset();
        }

        Require(!local.Options.ChecksAllInvariants || !leases.IsPrimary || (leads && _leadingTerm == node.Term),
            "the deadlines of the leases have outlived their leader's term");
        _leadingTerm = leads ? node.Term : 0;
        _state.Leads = leads;
        ulong before = _state.Leader, now = node.Leader;
        if (before != now)
        {
            local.Log.Raft($"raft.node: {node.Id:x} {DescribeLeaderChange(before, now)} at term {node.Term}");
            if (now != 0)
            {
                _state.LeaderSince = local.Options.Time.GetTimestamp();
                reads.Retry(now: true);
            }

            _state.Leader = now;
            proposals.LeaderChanged();
            owner.HandleLeaderChange(now);
            if (now != 0)
            {
                local.AnnounceLeader();
            }
        }

        UpdateCanReadLocally();
    }

    /// <summary>Called when the first entry of a term was applied. The leader of that term now starts its tasks.</summary>
    public void HandleLeaderEntry(ulong term)
    {
        if (node.Role == RaftRole.Leader && node.Term == term)
        {
            _leaderEntryApplied = true;

            // Extend all leases by the time for which the previous leader may still confirm renewals. A leader that runs Go etcd
            // confirms them without asking a quorum until it steps down, which takes up to two election timeouts. etcd extends
            // leases by one timeout and relies on the election to take the other, but an early election takes almost no time.
            // Only Quorate announces that it honours proposal terms, so any other voter may be such a Go leader.
            bool mayFollowGo = node.ConfState.Voters.Any(id => id != node.Id && !local.Transport.HonoursProposalTerms(id));
            leases.Promote((mayFollowGo ? 2 : 1) * local.Options.ElectionTimeout);
            NoteConfiguration();
            owner.BeginLeading();
            local.AnnounceLeader();
        }
    }

    /// <summary>Called when the core's configuration may have changed.</summary>
    public void NoteConfiguration()
    {
        ConfState configuration = node.ConfState;
        _isAlone = configuration.Learners.Count == 0 && configuration.IsOnlyVoter(node.Id);
        _committedAtChange = node.LogEntries.Committed;
        UpdateCanReadLocally();
    }

    public void UpdateCanReadLocally() => _state.CanReadLocally = _isAlone && node.Role == RaftRole.Leader
        && _leaderEntryApplied && node.LogEntries.Applied >= _committedAtChange;

    private static string DescribeLeaderChange(ulong before, ulong now) => (before, now) switch
    {
        (_, 0) => $"lost leader {before:x}",
        (0, _) => $"elected leader {now:x}",
        _ => $"changed leader from {before:x} to {now:x}",
    };
}
