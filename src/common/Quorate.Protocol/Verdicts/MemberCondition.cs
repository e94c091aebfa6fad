namespace Quorate;

/// <summary>What is known about whether a member runs.</summary>
public enum MemberCondition
{
    /// <summary>The member answers the observer, which is the client or member that computes the verdict.</summary>
    Running,

    /// <summary>The observer has no answer from it, but another member is connected to it.</summary>
    Connected,

    /// <summary>It answers, but does not know the leader that the others have.</summary>
    Isolated,

    /// <summary>
    /// The member does not answer the observer. Whether its peers reach it is unknown, because Go etcd does not report that.
    /// </summary>
    Silent,

    /// <summary>The member does not answer, and the members that report their connections have none to it.</summary>
    Down,

    /// <summary>It was added, and has never finished its start.</summary>
    Unstarted,

    /// <summary>It answers and knows the leader, but does not apply what the others commit. Its disk may hang.</summary>
    Behind,
}
