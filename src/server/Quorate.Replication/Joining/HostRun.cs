namespace Quorate.Replication.Joining;

/// <summary>What lasts as long as the process, through all starts of its member. So a reboot ends a drain.</summary>
internal sealed class HostRun(TimeProvider time)
{
    private readonly long _started = time.GetTimestamp();

    public TimeSpan Uptime => time.GetElapsedTime(_started);

    /// <summary>The host remembers it, because the voters that know of the drain may be replaced too.</summary>
    public bool IsDrained { get; set; }
}
