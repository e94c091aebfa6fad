namespace Quorate.Simulation.Cluster;

/// <summary>What can go wrong, and what an operator does meanwhile.</summary>
public enum FaultKind
{
    /// <summary>Messages are lost, doubled, late, or break their connection with garbage.</summary>
    Links,

    /// <summary>Machines in two groups do not hear each other.</summary>
    Partition,

    /// <summary>One direction of some links is cut.</summary>
    OneWay,

    /// <summary>A machine loses power; unsynced writes are lost in whole or in part.</summary>
    PowerLoss,

    /// <summary>A machine loses power in the middle of an operation on its disk.</summary>
    PowerLossAtWrite,

    /// <summary>All machines lose power at once.</summary>
    PowerLossOfAll,

    /// <summary>A process ends; all that it wrote stays.</summary>
    Kill,

    /// <summary>A process stands still for a while.</summary>
    Pause,

    /// <summary>Syncs take long, sometimes longer than every timeout.</summary>
    SlowDisk,

    /// <summary>The syncs of all machines take longer than the election timeout.</summary>
    SlowDisks,

    /// <summary>A machine loses its disk, and is started again with its flags.</summary>
    WipedDisk,

    /// <summary>Where no member runs, a web server answers the members' requests with "you were removed".</summary>
    Stranger,

    /// <summary>All members but one are removed, and new ones are added.</summary>
    ShrinkAndGrow,

    /// <summary>A disk, a process or its links answer nothing any more, without failing, until all faults end.</summary>
    Hang,

    /// <summary>Entries are applied late.</summary>
    SlowApplier,

    /// <summary>Whoever writes a line to the log waits.</summary>
    StuckLogSink,

    /// <summary>There is no space left for a while.</summary>
    FullDisk,

    /// <summary>An operation on the disk fails.</summary>
    FailedWrite,

    /// <summary>
    /// A write went to the wrong place, or a bit is flipped, in a file of one machine: it must notice, and takes what it needs
    /// from the others, or is replaced.
    /// </summary>
    DamagedFile,

    /// <summary>
    /// A machine falls behind, is brought up to date, and falls behind again before it has taken in what it was sent.
    /// </summary>
    LagTwice,

    /// <summary>The wall clock of a machine is set to another time.</summary>
    ClockJump,

    TransferLeadership,

    AddMember,

    RemoveMember,

    /// <summary>A learner is added that never starts; to promote it would endanger the quorum.</summary>
    AddDeadLearner,

    /// <summary>Several members are added at the same moment, none of which ever starts.</summary>
    ChangesAtOnce,

    Compact,

    Defragment,

    /// <summary>A copy of the database is read slowly while writing continues.</summary>
    Snapshot,
}
