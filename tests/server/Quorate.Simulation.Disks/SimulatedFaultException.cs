namespace Quorate.Simulation.Disks;

/// <summary>A disk operation failed because the disk is full or broken.</summary>
internal class SimulatedFaultException(string message) : IOException(message);
