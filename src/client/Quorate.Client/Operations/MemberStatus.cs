namespace Quorate.Client;

/// <summary>The status of a member.</summary>
/// <param name="Version">The version of etcd that the member is compatible with.</param>
/// <param name="DatabaseSize">The size of the database file in bytes.</param>
/// <param name="DatabaseSizeInUse">The part of the database file that contains data, in bytes.</param>
/// <param name="LeaderId">The id of the leader; 0 if the member knows of none.</param>
/// <param name="AppliedIndex">The index of the last log entry that the member has applied.</param>
/// <param name="Errors">Why the member is not healthy: it knows no leader, or alarms are active.</param>
public sealed record MemberStatus(ulong MemberId, ulong ClusterId, string Version, long DatabaseSize, long DatabaseSizeInUse,
    ulong LeaderId, ulong Term, ulong Index, ulong AppliedIndex, bool IsLearner, IReadOnlyList<string> Errors)
{
    /// <summary>Whether the member is the leader of the cluster.</summary>
    public bool IsLeader => LeaderId == MemberId;

    /// <summary>
    /// What an operator should know although the member is healthy, such as its progress in sending its database to another
    /// member. Go etcd reports none.
    /// </summary>
    public IReadOnlyList<string> Notices { get; init; } = [];
}
