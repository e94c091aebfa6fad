namespace Quorate.Simulation.Cluster;

/// <summary>
/// One fault of a run. Each fault has its own random seed, so that it stays the same when other faults are left out.
/// </summary>
/// <param name="Number">Its position in the plan, which identifies it on the command line.</param>
/// <param name="At">The virtual time since the clients started.</param>
public sealed record PlannedFault(int Number, TimeSpan At, FaultKind Kind, int Seed)
{
    /// <summary>Generates the faults for a whole run.</summary>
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
