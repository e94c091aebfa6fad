namespace Quorate.Client.Simulation.Core;

/// <summary>Thrown when a correctness check of the simulation fails. Ends the simulation run.</summary>
/// <param name="rule">What went wrong, without details of the run, so that equal failures can be grouped.</param>
/// <param name="details">The programs, keys and values that were involved in this run.</param>
internal sealed class Finding(string rule, string details) : Exception($"{rule}: {details}")
{
    public string Rule => rule;
}
