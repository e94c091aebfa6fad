using Quorate.Simulation.Reporting;

namespace Quorate.Simulation.Runs;

/// <summary>The options of one simulation run.</summary>
/// <param name="Only">The numbers of the planned faults to inject; null for all.</param>
/// <param name="Seconds">How long faults are injected; null to derive the duration from the seed.</param>
/// <param name="Lines">Receives the trace of the run, one line per event.</param>
/// <param name="Failing">
/// The file system call that is made to fail in a run started by <see cref="EveryCall"/>; null in a run with random faults.
/// </param>
internal sealed record RunOptions(int Seed, IReadOnlySet<int>? Only = null, int? Seconds = null, TextWriter? Lines = null,
    Timeline? Timeline = null,
    FailingCall? Failing = null)
{
    /// <summary>Whether the run is a short one in which only the clients of locks work.</summary>
    public bool OnlyLocks { get; init; }

    /// <summary>Whether the run fills members whose memory limits differ and change.</summary>
    public bool FillsMemory { get; init; }

    /// <summary>The command-line arguments that reproduce this run.</summary>
    public string Words => $"--seed {Seed}" + (OnlyLocks ? " --locks" : "") + (FillsMemory ? " --memory" : "")
        + (Only is null ? "" : $" --only {(Only.Count == 0 ? "none" : string.Join(',', Only.Order()))}")
        + (Seconds is null ? "" : $" --for {Seconds}");
}
