namespace Quorate.Simulation.Disks;

/// <summary>
/// The machine lost power during a disk operation, so the code that runs on it must stop. This is deliberately not an
/// <see cref="IOException"/>, because a member catches some of those and keeps running.
/// </summary>
internal sealed class SimulatedCrashException(string operation) : Exception($"crash at {operation}");
