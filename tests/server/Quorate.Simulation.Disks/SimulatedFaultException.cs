namespace Quorate.Simulation.Disks;

/// <summary>The disk refused an operation: it is full, or it failed.</summary>
public class SimulatedFaultException(string message) : IOException(message);
