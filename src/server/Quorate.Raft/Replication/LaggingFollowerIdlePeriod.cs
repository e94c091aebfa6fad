namespace Quorate.Raft.Replication;

/// <summary>
/// A period in which a follower kept reporting that it had nothing to write or apply, although it lacked uncommitted entries of
/// the leader. It has the follower's last entry, and the leader's tick counts at the first and the last report.
/// </summary>
internal readonly record struct LaggingFollowerIdlePeriod((ulong Term, ulong Index) LogEnd, long First, long Last);
