using Quorate.Raft.Messages;
using Quorate.Raft.Verification;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Raft.Quorum;

/// <summary>The applied configuration and the rules for changing it (Ongaro's thesis §4; spec 08 §12.1).</summary>
internal sealed record Configuration(
    JointConfig Voters, IReadOnlySet<ulong> Learners, IReadOnlySet<ulong> LearnersNext, bool AutoLeave)
{
    public static readonly Configuration Empty =
        new(new JointConfig(new MajorityConfig([]), new MajorityConfig([])), new HashSet<ulong>(), new HashSet<ulong>(), false);

    /// <summary>The ids of all members in ascending order: learners, and voters of both halves.</summary>
    public IReadOnlyList<ulong> Members { get; } = [.. Voters.Voters.Union(Learners).Order()];

    public bool IsLearner(ulong id) => Learners.Contains(id);

    public static Configuration From(ConfState state) => new(
        new JointConfig(new MajorityConfig(state.Voters), new MajorityConfig(state.VotersOutgoing)),
        state.Learners.ToHashSet(), state.LearnersNext.ToHashSet(), state.AutoLeave);

    public ConfState ToConfState() => new()
    {
        Voters = Voters.Incoming.Voters,
        VotersOutgoing = Voters.Outgoing.Voters,
        Learners = [.. Learners.Order()],
        LearnersNext = [.. LearnersNext.Order()],
        AutoLeave = AutoLeave,
    };

    /// <summary>
    /// Returns the configuration after a change. Throws <see cref="RaftFatalException"/> if the change is not allowed.
    /// </summary>
    public Configuration Apply(ConfChangeV2 change) => change switch
    {
        { LeavesJoint: true } => LeaveJoint(),
        { EntersJoint: true } => EnterJoint(change),
        _ => Simple(change),
    };

    /// <summary>Changes at most one voter. The result takes effect at once, without a joint configuration.</summary>
    public Configuration Simple(ConfChangeV2 change)
    {
        Require(!Voters.IsJoint, "can't apply simple config change in joint config");
        Configuration next = Change(change.Changes, Voters.Outgoing);
        int difference = Voters.Incoming.Voters.Except(next.Voters.Incoming.Voters).Count()
            + next.Voters.Incoming.Voters.Except(Voters.Incoming.Voters).Count();
        Require(difference <= 1, "more than one voter changed without entering joint config");
        return next;
    }

    /// <summary>
    /// Changes any number of members. Until the joint configuration ends, decisions need a majority of the old voters and one of
    /// the new voters.
    /// </summary>
    public Configuration EnterJoint(ConfChangeV2 change)
    {
        Require(!Voters.IsJoint, "config is already joint");
        Require(Voters.Incoming.Count > 0, "can't make a zero-voter config joint");
        return Change(change.Changes, Voters.Incoming) with { AutoLeave = change.LeavesByItself };
    }

    public Configuration LeaveJoint()
    {
        Require(Voters.IsJoint, "can't leave a non-joint config");
        return new Configuration(new JointConfig(Voters.Incoming, new MajorityConfig([])),
            Learners.Union(LearnersNext).ToHashSet(), new HashSet<ulong>(), false);
    }

    private Configuration Change(IReadOnlyList<ConfChangeSingle> changes, MajorityConfig outgoing)
    {
        HashSet<ulong> voters = [.. Voters.Incoming.Voters], learners = [.. Learners], next = [.. LearnersNext];
        foreach ((ConfChangeType type, ulong id) in changes)
        {
            if (id == 0)
            {
                // The host refused this change when it was applied, and marked that with the id 0.
                continue;
            }

            switch (type)
            {
                case ConfChangeType.AddNode:
                    voters.Add(id);
                    learners.Remove(id);
                    next.Remove(id);
                    break;
                case ConfChangeType.AddLearnerNode:
                    if (learners.Contains(id))
                    {
                        break;
                    }

                    voters.Remove(id);
                    (outgoing.Contains(id) ? next : learners).Add(id);
                    break;
                case ConfChangeType.RemoveNode:
                    voters.Remove(id);
                    learners.Remove(id);
                    next.Remove(id);
                    break;
                case ConfChangeType.UpdateNode:
                    break;
                default:
                    throw new RaftFatalException($"unexpected conf type {type}");
            }
        }

        Require(voters.Count > 0, "removed all voters");
        return new Configuration(new JointConfig(new MajorityConfig(voters), outgoing), learners, next, AutoLeave);
    }
}
