namespace Quorate.Replication.Start.Rules;

/// <summary>
/// What a member must do because of what runs on one other host. If several hosts lead to different decisions, the one that comes
/// last in this enumeration applies.
/// </summary>
internal enum RivalDecision
{
    Run,

    /// <summary>The member's cluster has removed it. The member exits with status 0 once nobody needs its vote.</summary>
    Retire,

    /// <summary>
    /// Another cluster competes with the member's cluster. The member exits with status 1, and decides anew at its next start.
    /// </summary>
    Refuse,

    /// <summary>
    /// Another cluster has the member's clients. The member exits with status 1, and records that cluster's hosts, so that it
    /// does not take over while they are unreachable.
    /// </summary>
    GiveWay,
}
