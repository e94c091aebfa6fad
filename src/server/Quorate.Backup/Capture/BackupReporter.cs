using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Metrics;

namespace Quorate.Backup.Capture;

/// <summary>The metrics of a running backup. A subclass decides where its log lines and its progress go.</summary>
internal abstract class BackupReporter
{
    public MetricRegistry Metrics { get; } = new();

    public Gauge Revision => field ??= Metrics.Gauge("quorate_backup_revision", "The last revision that is saved.");

    public Gauge SavedAt => field ??= Metrics.Gauge("quorate_backup_saved_timestamp_seconds",
        "Every change that the cluster made before this moment can be restored.");

    public Gauge BaseRevision => field ??= Metrics.Gauge("quorate_backup_base_revision",
        "The revision of the newest base snapshot.");

    public Gauge BaseAt => field ??= Metrics.Gauge("quorate_backup_base_timestamp_seconds",
        "When the newest base snapshot was taken.");

    public Gauge IsConnected => field ??= Metrics.Gauge("quorate_backup_connected", "1 while a member is followed, otherwise 0.");

    public Gauge IsUnexpected => field ??= Metrics.Gauge("quorate_backup_unexpected_history",
        "1 if the cluster is not the one that was backed up before, until an operator accepts that; otherwise 0.");

    public Gauge QueuedBytes => field ??= Metrics.Gauge("quorate_backup_queued_bytes",
        "The size of the segments that wait to be written to the store.");

    public Counter Changes => field ??= Metrics.Counter("quorate_backup_changes_total", "Changes of keys that were saved.");

    public Counter Segments => field ??= Metrics.Counter("quorate_backup_segments_total", "Segments that were saved.");

    public Counter NewHistories => field ??= Metrics.Counter("quorate_backup_new_histories_total",
        "How often a backup could not be continued, so that a new one was begun.");

    public LabeledFamily<Counter> Failures => field ??= Metrics.Counters("quorate_backup_failures_total",
        "Failures, each of which was followed by another attempt.", "of");

    /// <summary>
    /// Registers all metrics, which are otherwise created on first use, so that the first scrape already shows each.
    /// </summary>
    public void Prepare()
    {
        _ = (Revision, SavedAt, BaseRevision, BaseAt, IsConnected, IsUnexpected, QueuedBytes, Changes, Segments, NewHistories);
        foreach (string kind in (string[])["source", "disk", "snapshot", "hash"])
        {
            Failures.With(kind);
        }
    }

    public void Info(string message, params (string Key, object? Value)[] fields) => Write(LogLevel.Info, message, fields);

    public void Warn(string message, params (string Key, object? Value)[] fields) => Write(LogLevel.Warn, message, fields);

    /// <summary>Reports the last revision that was received, and the last one that is saved.</summary>
    public abstract void ShowRevision(long received, long saved);

    /// <summary>Reports how far the work on a snapshot is, in bytes; see <see cref="Archive.ProgressCallback"/>.</summary>
    public abstract void ShowSnapshot(string step, long done, long total);

    protected abstract void Write(LogLevel level, string message, (string Key, object? Value)[] fields);
}
