namespace Quorate.Simulation.Disks;

/// <summary>Stands for a file system call that never returns.</summary>
internal sealed class SimulatedHangException(string operation) : SimulatedFaultException($"{operation}: it hangs");
