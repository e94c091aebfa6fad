namespace Quorate.Replication.Lifecycle;

/// <summary>
/// Decides whether a member with data may run beside what responds on another host. It is a pure function, so a test can explore
/// every order of events. docs/internals/lifecycle.md has the rules as a table.
/// </summary>
internal static class RunRules
{
    /// <param name="isColdStart">Whether no voter of the member's cluster has served before it, in this start.</param>
    public static Ruling Decide(HostState own, HostState other, bool isColdStart) => new Kinship(own, other) switch
    {
        // A member that follows a leader learns of its removal from the log, and needs to believe nobody else.
        { IsSameCluster: true } => other.HasRemovedAsker && !own.HasLeader ? Ruling.Retire : Ruling.Run,
        var kin when !isColdStart => Prevails(kin) ? Ruling.GiveWay : Ruling.Run,
        var kin when BlocksStart(kin) => HasTakenOver(kin) ? Ruling.GiveWay : Ruling.Refuse,
        _ => Ruling.Run,
    };

    /// <summary>A refused cold start interrupts nobody, so a suspicion is enough.</summary>
    private static bool BlocksStart(Kinship kin)
    {
        (HostState own, HostState other) = kin;

        // At the first start after a restore, an operator is present, and any cluster shows that a host was missed.
        if (own.IsFreshRestore || (kin.IsDescendant && !other.Lists(own)))
        {
            return true;
        }

        // A cluster of one may be left over from a start without --join, so every cluster competes with it.
        bool competes = own.IsAlone || other.Lists(own)
            || (other.IsRebuilt ? kin.SharesJoin != false : kin is { IsRelative: true, SharesJoin: true });

        // A member without a leader is no obstacle to a majority, nor to the recovery that it makes necessary. One that is
        // starting will look at this one before it serves.
        return competes && (other.HasLeader || (own.IsAlone && !other.IsStarting && !kin.Reversed.IsRecovery));
    }

    /// <summary>
    /// Service managers restart a refused member, which must not take over while its successor reboots. But if two clusters
    /// waited for each other, both would stay down. So only an ancestor waits, and only for a descendant that has served.
    /// </summary>
    private static bool HasTakenOver(Kinship kin) =>
        kin is { IsDescendant: true, SharesAncestry: not false, IsRehearsal: false, Other.IsStarting: false }
        && ((kin.SharesJoin ?? kin.SharesHost) || kin is { SharesAncestry: true, SharesHost: true });

    /// <summary>
    /// A cluster that serves stops only on proof of the same data and the same clients: a stranger lacks the first, and a staging
    /// copy the second. Both sides compare the same two ranks, so that exactly one of them stops.
    /// </summary>
    private static bool Prevails(Kinship kin) => kin is { Other.Serves: true, SharesAncestry: true, SharesJoin: true }
        && RankOfOther(kin).CompareTo(RankOfOther(kin.Reversed)) > 0;

    /// <summary>
    /// With a recovery, an operator has declared the other members lost. A restore may be a rehearsal until other hosts have
    /// joined it. Between equals the choice is arbitrary, since a stop can be undone, and writes to two clusters cannot.
    /// </summary>
    private static (int Rank, ulong? TieBreak) RankOfOther(Kinship kin) => (kin switch
    {
        { IsRehearsal: true } => 0,
        { IsRecovery: true } => 4,
        { Other.IsAlone: true } => kin.IsDescendant ? 0 : 1,
        _ => kin.IsDescendant ? 3 : 2,
    }, kin.Other.Lineage?.Run);
}
