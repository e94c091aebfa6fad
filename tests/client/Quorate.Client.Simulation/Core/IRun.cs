namespace Quorate.Client.Simulation.Core;

/// <summary>One run of the simulation. A random seed determines everything that happens in it.</summary>
internal interface IRun : IDisposable
{
    World World { get; }

    /// <summary>How often each notable event has happened. The counts show that the runs really exercise these events.</summary>
    IEnumerable<(string What, int Count)> Counts { get; }

    /// <exception cref="Finding">A correctness check failed.</exception>
    Task RunAsync();
}
