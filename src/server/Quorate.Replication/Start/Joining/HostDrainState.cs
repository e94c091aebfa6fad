namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Records this host's uptime, and whether an operator has drained it, which moves its vote to another host. The state outlasts a
/// member that is discarded and started again within the same process. It is not stored on disk, so restarting the process ends a
/// drain.
/// </summary>
internal sealed class HostDrainState(TimeProvider time)
{
    private readonly long _started = time.GetTimestamp();

    public TimeSpan Uptime => time.GetElapsedTime(_started);

    /// <summary>
    /// Whether an operator has drained this host, so that it must not become a voter again. The host keeps this itself, because
    /// the voters that know of the drain may be replaced too.
    /// </summary>
    public bool IsDrained { get; set; }
}
