namespace Quorate.Client.Simulation.Core;

/// <summary>One run of the simulation. A random seed determines everything that happens in it.</summary>
internal interface IRun : IDisposable
{
    World World { get; }

    /// <summary>
    /// How often each kind of event has occurred in this run. The counts show which situations the simulation really covers.
    /// </summary>
    IEnumerable<(string What, int Count)> Counts { get; }

    /// <exception cref="Finding">A correctness check failed.</exception>
    Task RunAsync();
}
