namespace Quorate.Raft.Replication;

/// <summary>The ticks between which a follower kept reporting that it had no work, although it lacked pending entries.</summary>
internal readonly record struct IdlePeriod((ulong Term, ulong Index) LogEnd, long First, long Last);
