using Quorate.Client;

namespace Quorate.Backup.Capture;

/// <summary>The settings of "etcdutl backup run".</summary>
/// <param name="Cluster">The client options, whose endpoints are the members that the backup may follow.</param>
/// <param name="SaveInterval">How often the received changes are saved as a segment.</param>
/// <param name="BaseInterval">The time between two base snapshots.</param>
/// <param name="Keep">How far back every moment must stay restorable; null to keep everything forever.</param>
internal sealed record BackupRunOptions(EtcdClientOptions Cluster, TimeSpan SaveInterval, TimeSpan BaseInterval, TimeSpan? Keep)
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
