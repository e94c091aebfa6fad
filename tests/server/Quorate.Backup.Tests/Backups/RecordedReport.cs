using System.Collections.Concurrent;
using Quorate.Backup.Capture;
using Quorate.Server.Logging;

namespace Quorate.Backup.Tests.Backups;

/// <summary>Collects the log messages of a running backup in memory.</summary>
internal sealed class RecordedReport : RunReport
{
    private readonly ConcurrentQueue<string> _lines = new();

    public RecordedReport() => Prepare();

    public string Log => string.Join('\n', _lines);

    public override void ShowRevision(long received, long saved)
    {
    }

    public override void ShowSnapshot(string step, long done, long total)
    {
    }

    protected override void Write(LogLevel level, string message, (string Key, object? Value)[] fields) =>
        _lines.Enqueue($"{message} {string.Join(' ', fields)}");
}
