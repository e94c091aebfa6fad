namespace Quorate.Client.Simulation.Core;

/// <summary>
/// The parameters of a simulation run. The random seed determines which faults occur and how often, so that runs differ widely.
/// </summary>
/// <param name="CallFaultRate">
/// The probability that a message is hit by one kind of fault, such as a delay or a loss. Each enabled kind is drawn separately.
/// </param>
internal sealed record Plan(int Members, TimeSpan Ttl, TimeSpan Duration, TimeSpan FaultInterval, double CallFaultRate,
    IReadOnlyList<Fault> Faults)
{
    /// <summary>The number of log entries between two snapshots.</summary>
    public ulong SnapshotCount { get; init; } = 200;

    /// <summary>Whether the members serve watches as Go etcd does.</summary>
    public bool HasGoWatches { get; init; }

    public static Plan Draw(Random random)
    {
        double share = random.Pick(0.15, 0.3, 0.6);
        return new Plan(random.Pick(1, 3, 3, 3), TimeSpan.FromSeconds(random.Pick(5, 15, 15, 60)), random.Seconds(20, 80),
            random.Seconds(1, 8), random.Pick(0.01, 0.05, 0.15), [.. Enum.GetValues<Fault>().Where(_ => random.Chance(share))])
        {
            HasGoWatches = random.Chance(0.5),
        };
    }

    public bool Has(Fault fault) => Faults.Contains(fault);

    public override string ToString() => $"{Members} members, leases of {Ttl.TotalSeconds} s, {Duration.TotalSeconds:f0} s, "
        + $"a fault every {FaultInterval.TotalSeconds:f1} s and in {CallFaultRate:p0} of the messages: "
        + string.Join(' ', Faults) + (HasGoWatches ? ", with the watches of Go etcd" : "");
}
