namespace Quorate.Backup.Capture;

/// <summary>
/// Decides when one kind of long job may run again, so that neither repeated failures nor constant changes put a steady load on
/// the cluster.
/// </summary>
/// <param name="metric">The label under which the job's failures are counted in <c>BackupReporter.Failures</c>.</param>
/// <param name="task">What the job does, for the log, such as "take a base snapshot".</param>
internal sealed class JobBackoff(string metric, string task)
{
    private const long FirstPause = 2_000;
    private const long LongestPause = 300_000;

    private long _notBefore;

    public string Metric => metric;

    public string Task => task;

    /// <summary>The number of failures since the last success.</summary>
    public int Failures { get; private set; }

    /// <param name="now">The time in milliseconds by the backup's steady clock, like all points in time in this class.</param>
    public bool Allows(long now) => now >= _notBefore;

    public void Succeed(long notBefore) => (Failures, _notBefore) = (0, notBefore);

    /// <returns>The pause until the next attempt.</returns>
    public TimeSpan Fail(long now)
    {
        long pause = Math.Min(FirstPause << Math.Min(Failures++, 16), LongestPause);
        _notBefore = now + pause;
        return TimeSpan.FromMilliseconds(pause);
    }
}
