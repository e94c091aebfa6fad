namespace Quorate.Backup.Capture;

/// <summary>
/// Counts every failed attempt in a metric, but logs a failure only if its error text differs from the previous one, so that a
/// lasting failure is logged once.
/// </summary>
internal sealed class DeduplicatingFailureLog(BackupReporter report)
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
