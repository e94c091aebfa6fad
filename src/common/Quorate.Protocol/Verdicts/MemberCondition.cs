namespace Quorate;

/// <summary>What is known about whether a member runs.</summary>
public enum MemberCondition
{
    /// <summary>The member answers the client that computes the verdict, or is itself the member that computes it.</summary>
    Running,

    /// <summary>
    /// Another member is connected to this member. A client that computes the verdict has had no answer from it directly.
    /// </summary>
    Connected,

    /// <summary>The member runs, but does not know the leader that the others have.</summary>
    Isolated,

    /// <summary>
    /// The member does not answer the client that computes the verdict, or that client requires TLS and cannot ask it. Whether
    /// its peers reach it is unknown, because the leader has not reported that. Go etcd never does.
    /// </summary>
    Silent,

    /// <summary>The member does not answer, and the members that report their connections have none to it.</summary>
    Down,

    /// <summary>The member was added, and has never finished its start.</summary>
    Unstarted,

    /// <summary>
    /// The member runs and knows the leader, but does not keep up with what the others commit. For example, its disk hangs or is
    /// full, or it is still starting.
    /// </summary>
    Behind,
}
