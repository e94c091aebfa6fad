namespace Quorate.Simulation.Disks;

/// <summary>A call did not come back.</summary>
public sealed class SimulatedHangException(string operation) : SimulatedFaultException($"{operation}: it hangs");
