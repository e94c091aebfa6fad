using System.Collections.Concurrent;
using Quorate.Backup.Capture;
using Quorate.Diagnostics.Logging;

namespace Quorate.Backup.Tests.Backups;

/// <summary>Collects the log messages of a running backup in memory.</summary>
internal sealed class RecordedReport : BackupReporter
{
    private readonly ConcurrentQueue<string> _lines = new();
    private long _received;
    private long _rounds;

    public RecordedReport() => Prepare();

    public string Log => string.Join('\n', _lines);

    public long Received => Volatile.Read(ref _received);

    /// <summary>How many changes and timer ticks the backup has handled.</summary>
    public long Rounds => Volatile.Read(ref _rounds);

    public override void ShowRevision(long received, long saved)
    {
        Volatile.Write(ref _received, received);
        Interlocked.Increment(ref _rounds);
    }

    public override void ShowSnapshot(string step, long done, long total)
    {
    }

    protected override void Write(LogLevel level, string message, (string Key, object? Value)[] fields) =>
        _lines.Enqueue($"{message} {string.Join(' ', fields)}");
}
