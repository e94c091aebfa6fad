using System.Globalization;
using Quorate.CommandLine;
using Quorate.Server.Logging;
using Quorate.Server.Operations.Metrics;

namespace Quorate.Etcdutl.Backup;

/// <summary>
/// What a running backup says of itself: lines of a log, metrics, and on a terminal a last line that shows how far it is.
/// </summary>
internal sealed class RunReport
{
    private const string ClearLine = "\r\u001b[K";

    private static readonly TimeSpan s_redraw = TimeSpan.FromMilliseconds(200);

    private readonly Lock _lock = new();
    private readonly bool _isTerminal = !Console.IsErrorRedirected;
    private long _drawn;
    private (long Received, long Saved) _following;
    private (long Received, long All) _snapshot;

    public MetricRegistry Metrics { get; } = new();

    public Gauge Revision => field ??= Metrics.Gauge("quorate_backup_revision", "The last revision that is saved.");

    public Gauge SavedAt => field ??= Metrics.Gauge("quorate_backup_saved_timestamp_seconds",
        "The moment up to which the cluster's changes are saved.");

    public Gauge BaseRevision => field ??= Metrics.Gauge("quorate_backup_base_revision", "The revision of the newest base snapshot.");

    public Gauge BaseAt => field ??= Metrics.Gauge("quorate_backup_base_timestamp_seconds",
        "When the newest base snapshot was taken.");

    public Gauge IsConnected => field ??= Metrics.Gauge("quorate_backup_connected", "1 while a member is followed, otherwise 0.");

    public Counter Changes => field ??= Metrics.Counter("quorate_backup_changes_total", "Changes of keys that were saved.");

    public Counter Segments => field ??= Metrics.Counter("quorate_backup_segments_total", "Segments that were saved.");

    public Counter NewHistories => field ??= Metrics.Counter("quorate_backup_new_histories_total",
        "How often a backup could not be continued, so that a new one was begun.");

    public LabeledFamily<Counter> Failures => field ??= Metrics.Counters("quorate_backup_failures_total",
        "Failures, each of which was followed by another attempt.", "of");

    /// <summary>Makes all metrics, so that each is there from the start.</summary>
    public void Prepare()
    {
        _ = (Revision, SavedAt, BaseRevision, BaseAt, IsConnected, Changes, Segments, NewHistories);
        foreach (string kind in (string[])["source", "disk", "snapshot"])
        {
            Failures.With(kind);
        }
    }

    public void Info(string message, params (string Key, object? Value)[] fields) => Write(LogLevel.Info, message, fields);

    public void Warn(string message, params (string Key, object? Value)[] fields) => Write(LogLevel.Warn, message, fields);

    /// <summary>Shows how far the cluster was followed, if somebody looks.</summary>
    public void ShowRevision(long received, long saved)
    {
        _following = (received, saved);
        Draw();
    }

    /// <summary>Shows how much of a snapshot was received, in bytes; 0 of 0 when it is over.</summary>
    public void ShowSnapshot(long received, long all)
    {
        _snapshot = (received, all);
        Draw();
    }

    private void Draw()
    {
        if (!_isTerminal || Environment.TickCount64 - Volatile.Read(ref _drawn) < s_redraw.TotalMilliseconds)
        {
            return;
        }

        lock (_lock)
        {
            _drawn = Environment.TickCount64;
            string snapshot = _snapshot.All == 0 ? "" : string.Create(CultureInfo.InvariantCulture,
                $"; base snapshot: {GoText.Size(_snapshot.Received)} of {GoText.Size(_snapshot.All)}, {100 * _snapshot.Received / _snapshot.All} %");
            Console.Error.Write($"{ClearLine}revision {_following.Received}, saved up to {_following.Saved}{snapshot}");
        }
    }

    private void Write(LogLevel level, string message, (string Key, object? Value)[] fields)
    {
        lock (_lock)
        {
            if (_isTerminal && _drawn > 0)
            {
                Console.Error.Write(ClearLine);
                _drawn = 0;
            }

            UtlContext.Log.Write(level, message, fields);
        }
    }
}
