using Quorate.Protocol.GoSyntax;

namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags for feature gates and background work.</summary>
internal sealed class FeatureFlags(FlagReader flags)
{
    /// <summary>
    /// The lower limit of <see cref="WatchProgressNotifyInterval"/>. A shorter interval is raised to it, with a warning.
    /// </summary>
    public static readonly TimeSpan MinWatchProgressInterval = TimeSpan.FromMilliseconds(100);

    public Flag<string> Gates { get; } = flags.Text("feature-gates", "",
        "Comma-separated list of optional features to turn on or off, as Name=true or Name=false.",
        validate: FeatureGates.GetValidationError);

    public Flag<TimeSpan> CorruptCheckTime { get; } = flags.Duration("corrupt-check-time", "0",
        "Time between corruption checks, in which the leader compares hashes of all members' data; 0 disables them.");

    public Flag<TimeSpan> CompactHashCheckTime { get; } = flags.Duration("compact-hash-check-time", "1m",
        "Time between checks in which the leader compares the hashes that the members computed during compaction. A mismatch "
        + "raises an alarm only with the feature gate CompactHashCheck.");

    public Flag<string> DivergenceCheck { get; } = flags.OnlyInQuorate.Text("divergence-check", "stop",
        "What this member does if its data differs from the data of the members that run Go etcd: 'stop' (stop serving clients "
        + "if they are a majority of all voters), 'warn' (only log the difference) or 'off'. Only Quorate has this flag.",
        validate: value => value is "stop" or "warn" or "off" ? null : "must be stop, warn or off");

    public Flag<TimeSpan> DivergenceCheckTime { get; } = flags.OnlyInQuorate.Duration("divergence-check-time", "10s",
        "Time between comparisons of this member's data with the data of the members that run Go etcd (see --divergence-check). "
        + "The time is increased for a large database. Only Quorate has this flag.");

    public Flag<long> CompactionBatchLimit { get; } = flags.Integer("compaction-batch-limit", "0",
        "Maximum number of revisions that a compaction processes in one batch. A batch ends earlier once it has read 1 MiB of "
        + "data.",
        zeroMeans: "1000");

    public Flag<TimeSpan> CompactionSleepInterval { get; } = flags.Duration("compaction-sleep-interval", "0",
        "Minimum pause after a full batch of a compaction. The minimum is lower after a smaller batch. "
        + "A set value is skipped only if writes would have to wait.",
        zeroMeans: "10ms");

    public Flag<TimeSpan> WatchProgressNotifyInterval { get; } = flags.Duration("watch-progress-notify-interval", "0",
        "Time between progress notifications for idle watches that request them, at least 100ms, plus up to a tenth at random.",
        zeroMeans: "10m");

    public Flag<TimeSpan> DowngradeCheckTime { get; } = flags.Duration("downgrade-check-time", "5s",
        "During a cluster downgrade, how often to check whether the downgrade has finished.");

    public Flag<long> BootstrapDefragThresholdMegabytes { get; } = flags.Unsigned("bootstrap-defrag-threshold-megabytes", "0",
        IntegerFlagUnit.Mebibytes,
        "Defragment the database at startup if that would free at least this many megabytes; 0 means never defragment at "
        + "startup.");

    public Flag<long> MaxLearners { get; } = flags.Integer("max-learners", "1",
        "Maximum number of learners (non-voting members) in the cluster. Use the same value on all members.");

    public Flag<string> CompatVersion { get; } = flags.OnlyInQuorate.Text("compat-version", "3.7",
        "The etcd version that this member reports and behaves like: 3.4, 3.5, 3.6 or 3.7. With --join, the default is the "
        + "cluster's version. Only Quorate has this flag.",
        validate: value => value is "3.4" or "3.5" or "3.6" or "3.7" ? null : "must be one of 3.4, 3.5, 3.6, 3.7");
}
