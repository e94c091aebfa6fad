namespace Quorate.Simulation.Cluster;

/// <summary>
/// One fault that is injected into a simulation run. Each fault has its own random seed, so it behaves the same when the run is
/// repeated with other faults left out.
/// </summary>
/// <param name="Number">The fault's position in the run's list of faults. It identifies the fault on the command line.</param>
/// <param name="At">When the fault is injected, in virtual time since the clients started.</param>
internal sealed record PlannedFault(int Number, TimeSpan At, FaultKind Kind, int Seed)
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
