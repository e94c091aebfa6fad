using Quorate.Backup.Capture;
using Quorate.Diagnostics.Logging;
using Quorate.Tools;

namespace Quorate.Etcdutl.Commands;

/// <summary>Writes the log and the progress of a running backup to standard error.</summary>
internal sealed class StderrBackupReporter : BackupReporter, IDisposable
{
    private readonly ConsoleProgress _progress = new(line => UtlContext.Log.Info(line));

    public override void ShowRevision(long received, long saved) =>
        _progress.Status = $"revision {received}, saved up to {saved}";

    public override void ShowSnapshot(string step, long done, long total) => _progress.Show(step, done, total);

    public void Dispose() => _progress.Dispose();

    protected override void Write(LogLevel level, string message, (string Key, object? Value)[] fields) =>
        _progress.Interrupt(() => UtlContext.Log.Write(level, message, fields));
}
