namespace Quorate.Simulation.Cluster;

/// <summary>
/// The parameters of one simulation run. The random seed decides separately for each feature and kind of fault whether and how
/// heavily it is used, so that runs differ widely (swarm testing).
/// </summary>
internal sealed record Settings
{
    /// <summary>The memory limit for log entries in bytes. It is small, so that runs reach it.</summary>
    public const long EntryBytes = 64 * 1024;

    private static readonly Version s_newest = new(3, 7);

    public required int Machines { get; init; }

    public required bool PreVote { get; init; }

    /// <summary>If true, a member may flip its pre-vote setting at each start, as during a migration to pre-vote.</summary>
    public required bool MixedPreVote { get; init; }

    public required ulong SnapshotCount { get; init; }

    public required ulong CatchUpEntries { get; init; }

    /// <summary>The maximum number of in-flight appends per follower.</summary>
    public required int Window { get; init; }

    /// <summary>Whether members reject membership changes that would endanger the quorum.</summary>
    public required bool StrictReconfiguration { get; init; }

    public required int Clients { get; init; }

    public required int Keys { get; init; }

    public required TimeSpan ElectionTimeout { get; init; }

    /// <summary>The length of the phase in which faults are injected.</summary>
    public required TimeSpan Duration { get; init; }

    /// <summary>Mean time between two faults.</summary>
    public required TimeSpan FaultInterval { get; init; }

    /// <summary>How much a machine's clock may run fast or slow, as a fraction: 0.01 means up to 1%.</summary>
    public required double ClockDrift { get; init; }

    public required bool UsesAuth { get; init; }

    public required IReadOnlySet<FaultKind> Faults { get; init; }

    /// <summary>
    /// The etcd version that members emulate at the start of the run. A member may upgrade to the next minor version when it
    /// restarts.
    /// </summary>
    public Version FirstVersion { get; init; } = s_newest;

    /// <summary>
    /// Whether even-numbered machines pretend to be Go etcd. All members then compare their data with the data of those machines
    /// several times a second. No member may ever report a difference.
    /// </summary>
    public bool ComparesKeys { get; init; }

    /// <summary>Whether the leader logs the remaining time of leases every few seconds.</summary>
    public bool CheckpointsLeases { get; init; }

    /// <summary>The number of learners that join before the faults begin, and that nobody promotes.</summary>
    public int Replicas { get; init; }

    public Version LastVersion => FirstVersion == s_newest ? s_newest : new Version(3, FirstVersion.Minor + 1);

    public static Settings Draw(Random random)
    {
        FaultKind[] all = Enum.GetValues<FaultKind>();
        return new Settings
        {
            Machines = new[] { 1, 1, 2, 2, 3, 3, 3, 4, 5, 5, 7 }[random.Next(11)],
            PreVote = random.Next(4) > 0,
            MixedPreVote = random.Next(4) == 0,
            SnapshotCount = (ulong)new[] { 10, 50, 200, 10_000 }[random.Next(4)],
            CatchUpEntries = (ulong)new[] { 1, 20, 500 }[random.Next(3)],
            Window = new[] { 1, 4, 512, 512 }[random.Next(4)],
            StrictReconfiguration = random.Next(2) == 0,
            Clients = random.Next(1, 9),
            Keys = random.Next(1, 12),
            ElectionTimeout = TimeSpan.FromMilliseconds(new[] { 500, 1000, 1000, 2000 }[random.Next(4)]),
            Duration = TimeSpan.FromSeconds(random.Next(10, 60)),
            FaultInterval = TimeSpan.FromMilliseconds(random.Next(2) == 0 ? random.Next(50, 400) : random.Next(400, 4000)),
            ClockDrift = random.Next(2) == 0 ? 0 : 0.1 * random.NextDouble(),
            UsesAuth = random.Next(3) == 0,
            Faults = all.Where(_ => random.Next(5) < 2).ToHashSet(),
        };
    }

    /// <summary>
    /// Most runs use only the newest etcd version. The other runs simulate a rolling upgrade from an older version.
    /// </summary>
    public static Version DrawVersion(Random random) => random.Next(5) < 3 ? s_newest
        : new Version(3, random.Next(4, s_newest.Minor));

    /// <summary>Returns the settings of a short run whose faults make members lag, restart and need snapshots.</summary>
    public Settings ForLocks() => this with
    {
        Machines = 3,
        SnapshotCount = Math.Min(SnapshotCount, 50),
        CatchUpEntries = Math.Min(CatchUpEntries, 20),
        ComparesKeys = false,
        Duration = Duration / 6,
        FaultInterval = TimeSpan.FromMilliseconds(200) + (FaultInterval / 6),
        Faults = Faults.Intersect(
            [FaultKind.Links, FaultKind.Partition, FaultKind.OneWay, FaultKind.Kill, FaultKind.Pause, FaultKind.SlowDisk,
                FaultKind.SlowApplier, FaultKind.TransferLeadership, FaultKind.Compact]).ToHashSet(),
    };

    /// <summary>Returns the settings of a run that makes its own faults: it changes limits, and stops members.</summary>
    public Settings ForMemory() =>
        this with { Machines = Math.Min(Machines + 1, 5), Replicas = 0, ComparesKeys = false, Faults = new HashSet<FaultKind>() };

    public override string ToString() =>
        $"{Machines} machines, {Replicas} replicas, {Clients} clients, {Keys} keys, {Duration.TotalSeconds} s, "
        + $"election {ElectionTimeout.TotalMilliseconds} ms, "
        + $"pre-vote {PreVote}{(MixedPreVote ? " mixed" : "")}, "
        + $"snapshots every {SnapshotCount} keeping {CatchUpEntries}, window {Window}, "
        + $"strict {StrictReconfiguration}, drift {ClockDrift:f3}, auth {UsesAuth}, {FirstVersion} to {LastVersion}, "
        + $"lease checkpoints {CheckpointsLeases}, "
        + $"compares keys {ComparesKeys}, faults every {FaultInterval.TotalSeconds:f1} s: {string.Join(' ', Faults.Order())}";
}
