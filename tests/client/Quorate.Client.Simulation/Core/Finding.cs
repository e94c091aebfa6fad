namespace Quorate.Client.Simulation.Core;

/// <summary>Reports that the simulation has violated a rule. It ends the run.</summary>
/// <param name="rule">What went wrong. The text is the same in all runs, so that failures can be grouped.</param>
/// <param name="details">The programs, keys and values that were involved in this run.</param>
internal sealed class Finding(string rule, string details) : Exception($"{rule}: {details}")
{
    public string Rule => rule;
}
