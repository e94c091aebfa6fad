using Quorate.Mvcc.Leasing;
using Quorate.Raft;

namespace Quorate.Replication.Loop;

/// <summary>
/// Follows the core's role and leader: publishes them to the other threads, and begins and ends what only a leader does. Only the
/// member loop uses this class.
/// </summary>
internal sealed class Leadership(MemberContext local, RaftNode node, ILoopOwner owner, Lessor leases, ReadIndexBatcher reads,
    ProposalQueue proposals)
{
    private readonly MemberState _state = local.State;
    private ulong _leadingTerm;
    private bool _leaderEntryApplied;
    private bool _isAlone;

    /// <summary>
    /// The commit index when the configuration last changed. A removed member may have applied and acknowledged entries up to it,
    /// also those after its removal.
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

            // A Go leader confirms renewals without a quorum until it steps down, for up to two election timeouts. It counts on
            // the election to take one of them, but an early election takes no time.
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
