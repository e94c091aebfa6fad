using Quorate.Simulation.Reporting;

namespace Quorate.Simulation.Runs;

/// <summary>What is to be run, and what of it is wanted.</summary>
/// <param name="Only">Numbers of the planned faults that are to happen; null for all.</param>
/// <param name="Seconds">How long faults last; null for what the seed says.</param>
/// <param name="Lines">Takes a line for each event.</param>
/// <param name="Failing">
/// The call of one machine's file system that fails, in a life that is the same each time; null for a life by the seed.
/// </param>
public sealed record RunOptions(int Seed, IReadOnlySet<int>? Only = null, int? Seconds = null, TextWriter? Lines = null,
    Timeline? Timeline = null,
    FailingCall? Failing = null)
{
    /// <summary>The words of the command line that bring it about again.</summary>
    public string Words => $"--seed {Seed}" + (Only is null ? ""
        : $" --only {(Only.Count == 0 ? "none" : string.Join(',', Only.Order()))}")
        + (Seconds is null ? "" : $" --for {Seconds}");
}
