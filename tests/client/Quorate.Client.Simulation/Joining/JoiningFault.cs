namespace Quorate.Client.Simulation.Joining;

/// <summary>
/// The faults that affect hosts. Each run uses a random selection of them, in addition to delayed and lost messages.
/// </summary>
internal enum JoiningFault
{
    LostDisk,
    Crash,

    /// <summary>The power fails in one of the next disk operations.</summary>
    CrashInWrite,

    /// <summary>A joining member, or the one that it calls, crashes or loses its disk just before or after a call.</summary>
    CrashAtStep,

    /// <summary>Some hosts cannot reach the others.</summary>
    Partition,

    /// <summary>One host cannot send to another.</summary>
    CutLink,
    LostMessages,
    Pause,

    /// <summary>A member applies log entries late, so its member list is outdated.</summary>
    SlowApplier,

    /// <summary>The operator interrupts a replacement, and runs it again.</summary>
    Interruption,
}
