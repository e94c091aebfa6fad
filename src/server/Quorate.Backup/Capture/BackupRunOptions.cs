using Quorate.Client;

namespace Quorate.Backup.Capture;

/// <summary>What "etcdutl backup run" was asked for.</summary>
/// <param name="Sources">Options of a client for each endpoint.</param>
/// <param name="SaveInterval">How long a change may wait until it is saved.</param>
/// <param name="BaseInterval">The time between two base snapshots.</param>
/// <param name="Keep">How far back every moment can be restored; null for without end.</param>
internal sealed record BackupRunOptions(IReadOnlyList<EtcdClientOptions> Sources, TimeSpan SaveInterval, TimeSpan BaseInterval,
    TimeSpan? Keep)
{
    /// <summary>The host's clock, and all timers.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>How many bytes of changes may wait in memory while the store is unavailable.</summary>
    public long QueueBytes { get; init; } = Math.Min(256 << 20, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4);

    /// <summary>
    /// How often the cluster is asked for its revision. This is also about the precision with which the times of changes are
    /// known.
    /// </summary>
    public TimeSpan Tick => SaveInterval < TimeSpan.FromSeconds(1) ? SaveInterval : TimeSpan.FromSeconds(1);
}
