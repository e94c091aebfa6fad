namespace Quorate.Simulation.Cluster;

/// <summary>An invariant or another check of the simulation was violated.</summary>
internal sealed class SimulationFailure : Exception
{
    public SimulationFailure(string message)
        : base(message)
    {
    }

    public SimulationFailure(string message, Exception inner)
        : base(message, inner)
    {
    }
}
