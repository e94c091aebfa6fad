using Quorate.Raft.Messages;
using Quorate.Raft.Verification;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Raft.Quorum;

/// <summary>The applied configuration and the rules for changing it (Ongaro's thesis §4.1; spec 08 §12.1).</summary>
internal sealed record Configuration(MajorityConfig Voters, IReadOnlySet<ulong> Learners)
{
    /// <summary>The ids of the voters and the learners in ascending order.</summary>
    public IReadOnlyList<ulong> Members { get; } = [.. Voters.Ids.Union(Learners).Order()];

    public bool IsLearner(ulong id) => Learners.Contains(id);

    /// <summary>
    /// Throws <see cref="RaftFatalException"/> for a joint configuration. Its decisions need a majority of the outgoing voters as
    /// well, so a member that counted only the incoming ones could elect a second leader.
    /// </summary>
    public static Configuration From(ConfState state)
    {
        Require(!state.IsJoint, $"cannot restore the joint configuration {state}");
        return new Configuration(new MajorityConfig(state.Voters), state.Learners.ToHashSet());
    }

    public ConfState ToConfState() => new() { Voters = Voters.Ids, Learners = [.. Learners.Order()] };

    /// <summary>
    /// Returns the configuration after a change. It differs in at most one voter, so each of its majorities overlaps each
    /// majority of this one. Throws <see cref="RaftFatalException"/> if the change is not allowed.
    /// </summary>
    public Configuration Apply(ConfChange change)
    {
        HashSet<ulong> voters = [.. Voters.Ids], learners = [.. Learners];
        ulong id = change.NodeId;

        // The id 0 marks a change that the host refused when it was applied.
        switch (id == 0 ? ConfChangeType.UpdateNode : change.Type)
        {
            case ConfChangeType.AddNode:
                voters.Add(id);
                learners.Remove(id);
                break;
            case ConfChangeType.AddLearnerNode:
                if (learners.Add(id))
                {
                    voters.Remove(id);
                }

                break;
            case ConfChangeType.RemoveNode:
                voters.Remove(id);
                learners.Remove(id);
                break;
            case ConfChangeType.UpdateNode:
                break;
            default:
                throw new RaftFatalException($"unexpected conf type {change.Type}");
        }

        Require(voters.Count > 0, "removed all voters");
        return new Configuration(new MajorityConfig(voters), learners);
    }
}
