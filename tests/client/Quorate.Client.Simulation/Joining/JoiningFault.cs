namespace Quorate.Client.Simulation.Joining;

/// <summary>
/// The faults that can affect the hosts of a simulated cluster. Each simulation run uses a random selection of these faults, and
/// also delays and drops messages.
/// </summary>
internal enum JoiningFault
{
    LostDisk,
    Crash,

    /// <summary>The power fails in one of the next disk operations.</summary>
    CrashInWrite,

    /// <summary>
    /// A joining member sends a request to another member. Just before or after that request, one of the two members crashes or
    /// loses its disk.
    /// </summary>
    CrashAtStep,

    /// <summary>Some hosts cannot reach the others.</summary>
    Partition,

    /// <summary>One host cannot send to another.</summary>
    CutLink,
    LostMessages,
    Pause,

    /// <summary>A member applies log entries late, so its member list is outdated.</summary>
    SlowApplier,

    /// <summary>The operator interrupts the command that replaces a member, and runs the command again.</summary>
    Interruption,

    /// <summary>A host restarts without its disk, which is mounted later.</summary>
    LateDisk,

    /// <summary>A further host tries to join, and its peer port stays closed after the other faults.</summary>
    UnreachableJoiner,

    /// <summary>A host is rebuilt with settings that contain --force-new-cluster, joins, and reboots later.</summary>
    ForgottenForceFlag,
}
