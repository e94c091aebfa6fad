namespace Quorate.Backup.Capture;

/// <summary>Counts every failed attempt, but logs a lasting failure only once.</summary>
internal sealed class FailureLog(BackupReporter report)
{
    private string _last = "";

    public void Add(string kind, string message, string error)
    {
        report.Failures.With(kind).Add();
        if (error != _last)
        {
            report.Warn($"{message}; trying again", ("error", error));
            _last = error;
        }
    }

    public void Reset() => _last = "";
}
