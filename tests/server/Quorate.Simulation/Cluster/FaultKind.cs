namespace Quorate.Simulation.Cluster;

/// <summary>
/// The faults that the simulator injects, and the administrative operations that it performs while faults are active.
/// </summary>
internal enum FaultKind
{
    /// <summary>Messages are lost, duplicated, delayed or corrupted. Some connections are reset.</summary>
    Links,

    /// <summary>The machines are split into two groups that cannot reach each other.</summary>
    Partition,

    /// <summary>Some network links drop all traffic in one direction, and some connections are reset.</summary>
    OneWay,

    /// <summary>A machine loses power; unsynced writes are lost in whole or in part.</summary>
    PowerLoss,

    /// <summary>A machine loses power in the middle of an operation on its disk.</summary>
    PowerLossAtWrite,

    /// <summary>All machines lose power at once.</summary>
    PowerLossOfAll,

    /// <summary>A process is killed or stopped gracefully. All its writes survive, even unsynced ones.</summary>
    Kill,

    /// <summary>A process is suspended for a while.</summary>
    Pause,

    /// <summary>Syncs take long, sometimes longer than every timeout.</summary>
    SlowDisk,

    /// <summary>The syncs of all machines take longer than the election timeout.</summary>
    SlowDisks,

    /// <summary>A machine loses its data, and is started again on an empty disk with the same command-line flags.</summary>
    WipedDisk,

    /// <summary>
    /// An unrelated web server listens at unused peer addresses. Its responses can be mistaken for etcd's "member was removed"
    /// error.
    /// </summary>
    Stranger,

    /// <summary>All members but one are removed, and new ones are added.</summary>
    ShrinkAndGrow,

    /// <summary>
    /// A machine's disk, process or network stops responding, without an error, until the simulator stops injecting faults.
    /// </summary>
    Hang,

    /// <summary>A member applies committed Raft entries with a delay.</summary>
    SlowApplier,

    /// <summary>
    /// Writing to the server's log output blocks, so that each thread of a member stalls when it logs a message.
    /// </summary>
    StuckLogSink,

    /// <summary>A machine's disk is full for a while.</summary>
    FullDisk,

    /// <summary>An operation on a machine's disk fails with an I/O error.</summary>
    FailedWrite,

    /// <summary>
    /// A file of one machine is corrupted, for example by a flipped bit or a misdirected write. The member must detect this, and
    /// either recover from its peers or be replaced.
    /// </summary>
    DamagedFile,

    /// <summary>
    /// A member falls behind, receives the data to catch up, and is disconnected again before it has applied that data.
    /// </summary>
    LagTwice,

    /// <summary>The wall clock of a machine is set to another time.</summary>
    ClockJump,

    TransferLeadership,

    AddMember,

    RemoveMember,

    /// <summary>A learner is added that never starts. Promoting it would endanger the quorum.</summary>
    AddDeadLearner,

    /// <summary>Several members are added at the same moment, and none of them ever starts.</summary>
    ChangesAtOnce,

    Compact,

    Defragment,

    /// <summary>A client slowly downloads a snapshot of a member's database while writes continue.</summary>
    Snapshot,
}
