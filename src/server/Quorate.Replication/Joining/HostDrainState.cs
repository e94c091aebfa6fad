namespace Quorate.Replication.Joining;

/// <summary>
/// State that lasts as long as the process, even if the member is started several times within it. It is not stored on disk, so
/// restarting the process ends a drain.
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
