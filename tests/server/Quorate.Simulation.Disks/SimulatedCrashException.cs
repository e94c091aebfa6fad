namespace Quorate.Simulation.Disks;

/// <summary>
/// The machine lost its power during a disk operation. This incarnation must not continue. So the exception is no
/// <see cref="IOException"/>: a member that tolerates some failed calls must not survive its own power failure.
/// </summary>
public sealed class SimulatedCrashException(string operation) : Exception($"crash at {operation}");
