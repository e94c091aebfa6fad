using Quorate.Protocol;

namespace Quorate.Backup.Capture;

/// <summary>
/// Decides when one kind of long job may run again, so that neither repeated failures nor constant changes put a steady load on
/// the cluster.
/// </summary>
/// <param name="metric">The label under which the job's failures are counted in <c>BackupReporter.Failures</c>.</param>
/// <param name="task">What the job does, for the log, such as "take a base snapshot".</param>
internal sealed class JobBackoff(string metric, string task)
{
    private static readonly TimeSpan s_firstPause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromMinutes(5);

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
        TimeSpan pause = DoublingPause.At(Failures++, s_longestPause, s_firstPause);
        _notBefore = now + (long)pause.TotalMilliseconds;
        return pause;
    }
}
