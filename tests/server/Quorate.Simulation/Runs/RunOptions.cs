using Quorate.Simulation.Reporting;

namespace Quorate.Simulation.Runs;

/// <summary>The options of one run.</summary>
/// <param name="Only">The numbers of the planned faults to inject; null for all.</param>
/// <param name="Seconds">The length of the phase with faults; null to derive it from the seed.</param>
/// <param name="Lines">Receives one line per event.</param>
/// <param name="Failing">
/// The file system call that fails in the fixed scenario of <see cref="EveryCall"/>; null for a random run.
/// </param>
public sealed record RunOptions(int Seed, IReadOnlySet<int>? Only = null, int? Seconds = null, TextWriter? Lines = null,
    Timeline? Timeline = null,
    FailingCall? Failing = null)
{
    /// <summary>The command-line arguments that reproduce this run.</summary>
    public string Words => $"--seed {Seed}" + (Only is null ? ""
        : $" --only {(Only.Count == 0 ? "none" : string.Join(',', Only.Order()))}")
        + (Seconds is null ? "" : $" --for {Seconds}");
}
