namespace Quorate.Replication.Background.Compaction;

/// <summary>Keeps a number of revisions, and compacts older ones every five minutes (spec 03 §5.1).</summary>
internal sealed class RevisionCompaction(ICompactionTarget target, long retention, TimeProvider time)
{
    private long _lastCompacted;

    public static TimeSpan Interval { get; } = TimeSpan.FromMinutes(5);

    public async Task RunAsync(CancellationToken cancellation)
    {
        using var timer = new PeriodicTimer(Interval, time);
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false))
        {
            await TickAsync(cancellation).ConfigureAwait(false);
        }
    }

    public async Task TickAsync(CancellationToken cancellation)
    {
        long revision = target.Revision - retention;
        if (!target.IsPaused && revision > 0 && revision != _lastCompacted && await target.TryCompactAsync(revision, "revision",
            ("revision-compaction-retention", retention), Interval, time, cancellation).ConfigureAwait(false))
        {
            _lastCompacted = revision;
        }
    }
}
