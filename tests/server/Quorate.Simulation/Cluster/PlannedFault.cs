namespace Quorate.Simulation.Cluster;

/// <summary>
/// A fault of a run. What exactly it does is drawn from its own seed, so that others can be left out without changing it.
/// </summary>
/// <param name="Number">Its place in the plan, by which it is named on the command line.</param>
/// <param name="At">Virtual time since the clients began.</param>
public sealed record PlannedFault(int Number, TimeSpan At, FaultKind Kind, int Seed)
{
    /// <summary>Faults for the whole time of a run.</summary>
    public static IReadOnlyList<PlannedFault> Draw(Settings settings, Random random)
    {
        FaultKind[] kinds = [.. settings.Faults.Order()];
        var plan = new List<PlannedFault>();
        TimeSpan at = TimeSpan.Zero;
        while (kinds.Length > 0 && (at += settings.FaultInterval * (2 * random.NextDouble())) < settings.Duration)
        {
            plan.Add(new PlannedFault(plan.Count, at, kinds[random.Next(kinds.Length)], random.Next()));
        }

        return plan;
    }
}
