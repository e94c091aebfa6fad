using System.Diagnostics;
using Quorate.CommandLine;

namespace Quorate.Backup.Stores;

/// <summary>
/// The writer that holds the lock of a backup in object storage. The lock object contains one line with these fields.
/// </summary>
/// <param name="Run">
/// A random id of the process. The process ID is not enough, since a restarted container has the same one again.
/// </param>
/// <param name="Claim">A random id that is new each time the lock is claimed.</param>
internal sealed record LockHolder(string Host, int ProcessId, Guid Run, Guid Claim, long Renewals)
{
    private static readonly Guid s_thisRun = Guid.NewGuid();

    /// <summary>
    /// Whether the lock names nobody, or a process on this host that has ended. A holder with this process's ID but another
    /// <c>Run</c> has ended too, since its ID was reused. Such a lock can be taken over without waiting.
    /// </summary>
    public bool IsKnownToBeGone => Run == Guid.Empty || (Host == Environment.MachineName && Run != s_thisRun
        && (ProcessId == Environment.ProcessId || !IsRunning(ProcessId)));

    public static LockHolder ForThisProcess() =>
        new(Environment.MachineName, Environment.ProcessId, s_thisRun, Guid.NewGuid(), 0);

    /// <summary>
    /// Parses the content of a lock. Malformed text, such as the empty lock file of a folder that was copied here, gives a holder
    /// that names nobody.
    /// </summary>
    public static LockHolder Parse(string text) =>
        text.TrimEnd().Split(' ', 5) is [var id, var run, var claim, var count, var host]
        && int.TryParse(id, out int process) && Guid.TryParse(run, out Guid runId) && Guid.TryParse(claim, out Guid claimId)
        && long.TryParse(count, out long renewals)
        ? new LockHolder(host, process, runId, claimId, renewals)
        : new LockHolder("", 0, Guid.Empty, Guid.Empty, 0);

    public string Format() => $"{ProcessId} {Run:N} {Claim:N} {Renewals} {Host}\n";

    public string Describe() => Run == Guid.Empty ? "its lock was overwritten" : $"process {ProcessId} on {GoText.Quote(Host)}";

    private static bool IsRunning(int id)
    {
        try
        {
            Process.GetProcessById(id).Dispose();
            return true;
        }
        catch (ArgumentException)
        {
            return false;
        }
    }
}
