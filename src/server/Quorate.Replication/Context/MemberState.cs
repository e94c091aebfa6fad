namespace Quorate.Replication.Context;

/// <summary>
/// State that the loops publish for other threads to read. Each field is written by one loop, unless its comment says otherwise.
/// </summary>
internal sealed class MemberState
{
    /// <summary>The number of committed entries that may keep waiting for the applier before requests are refused.</summary>
    public const ulong MaxBacklog = 5000;

    private ulong _leader;
    private ulong _term;
    private ulong _committed;
    private ulong _lastIndex = ulong.MaxValue;
    private ulong _appliedTerm;
    private ulong _lastingBacklog;
    private long _leaderSince;
    private long _batchRoom = long.MaxValue;
    private long _brakeAllowance = long.MaxValue;
    private long _brakeGrants;
    private long _delayMs;
    private bool _leads;
    private bool _canReadLocally;

    public ulong Leader { get => Volatile.Read(ref _leader); set => Volatile.Write(ref _leader, value); }

    public ulong Term { get => Volatile.Read(ref _term); set => Volatile.Write(ref _term, value); }

    public ulong Committed { get => Volatile.Read(ref _committed); set => Volatile.Write(ref _committed, value); }

    /// <summary>The last index of the log at the latest tick; the highest number before the first tick.</summary>
    public ulong LastIndex { get => Volatile.Read(ref _lastIndex); set => Volatile.Write(ref _lastIndex, value); }

    public ulong AppliedTerm { get => Volatile.Read(ref _appliedTerm); set => Volatile.Write(ref _appliedTerm, value); }

    /// <summary>
    /// The number of committed entries that are not applied, if it has exceeded <see cref="MaxBacklog"/> for an election timeout;
    /// otherwise 0.
    /// </summary>
    public ulong LastingBacklog { get => Volatile.Read(ref _lastingBacklog); set => Volatile.Write(ref _lastingBacklog, value); }

    /// <summary>
    /// How many more bytes may be applied before the applier is close to waiting for a database commit. The member loop holds
    /// back the proposals of callers that write much when this reaches 0.
    /// </summary>
    public long BatchRoom { get => Volatile.Read(ref _batchRoom); set => Volatile.Write(ref _batchRoom, value); }

    /// <summary>How many more bytes may be applied before the writes are too far ahead of a running compaction.</summary>
    public long BrakeAllowance { get => Volatile.Read(ref _brakeAllowance); set => Volatile.Write(ref _brakeAllowance, value); }

    /// <summary>A count of the bytes that compactions have granted to the writes while the allowance was low.</summary>
    public long BrakeGrants { get => Volatile.Read(ref _brakeGrants); set => Volatile.Write(ref _brakeGrants, value); }

    /// <summary>
    /// The timestamp at which this member last learned of a new leader; 0 before the first. It stays when the leader is lost.
    /// </summary>
    public long LeaderSince { get => Volatile.Read(ref _leaderSince); set => Volatile.Write(ref _leaderSince, value); }

    /// <summary>
    /// The longest of the recent delays with which a timer on the thread pool fired, in milliseconds. It measures a lack of CPU.
    /// The task that polls the peers writes it.
    /// </summary>
    public long SchedulingDelayMs { get => Volatile.Read(ref _delayMs); set => Volatile.Write(ref _delayMs, value); }

    public bool Leads { get => Volatile.Read(ref _leads); set => Volatile.Write(ref _leads, value); }

    /// <summary>
    /// Whether the local state is always linearizable: this member leads, is the only one in the cluster, and has applied
    /// everything that former members may have acknowledged. No write can then be acknowledged before it is applied here.
    /// </summary>
    public bool CanReadLocally { get => Volatile.Read(ref _canReadLocally); set => Volatile.Write(ref _canReadLocally, value); }
}
