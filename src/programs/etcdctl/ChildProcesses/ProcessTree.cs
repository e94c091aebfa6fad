using System.ComponentModel;
using System.Diagnostics;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.ChildProcesses;

/// <summary>
/// Ends Unix processes together with their descendants, because a shell passes no signal on to the step that it runs. A process
/// group of their own would be simpler, but would cut them off from the terminal.
/// </summary>
/// <param name="found">Gets the running processes after each search.</param>
internal sealed class ProcessTree(IEnumerable<int> roots, Action<IReadOnlyList<int>>? found = null)
{
    private static readonly TimeSpan s_shortestPause = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromMilliseconds(500);

    /// <summary>A process that is younger than this may have been started to clean up after a signal to the group.</summary>
    private static readonly TimeSpan s_cleanUpAge = TimeSpan.FromSeconds(2);

    private List<int> _processes = [.. roots];

    /// <summary>If this process adopts the orphans of the tree, the <see cref="ProcessTable.StartOf"/> of its root.</summary>
    public long? AdoptedSince { get; init; }

    /// <summary>A child of this process that must not be taken for an adopted orphan; null for none.</summary>
    public int? Helper { get; init; }

    /// <summary>The processes that were running at the last search.</summary>
    public IReadOnlyList<int> Processes => _processes;

    /// <summary>Waits, without sending a signal, until all processes have ended or the caller stops waiting.</summary>
    /// <param name="keepsWaiting">Is asked after each search.</param>
    public Task WaitAsync(Func<bool> keepsWaiting, CancellationToken stop)
    {
        Search();
        return WaitWhileAnyAsync(_ => keepsWaiting(), stop);
    }

    /// <summary>
    /// Sends SIGTERM, and waits until the processes have ended. Those that they start to clean up are only waited for.
    /// </summary>
    /// <param name="hasGroupSignal">
    /// Whether the process group of this process has got SIGTERM already. A second one would end a shell's clean-up, which may
    /// have steps in other groups too. So SIGTERM is sent at once only to the older processes of other groups, for which a shell
    /// may wait before it cleans up. The others get it if they remain when those in this group have ended.
    /// </param>
    /// <param name="kill">Starts the grace period. Processes that outlast it get SIGKILL, and are not waited for.</param>
    public async Task EndAsync(TimeSpan grace, bool hasGroupSignal, CancellationToken kill)
    {
        using var expired = new CancellationTokenSource();
        using CancellationTokenRegistration killing = kill.Register(() => expired.CancelAfter(grace));
        Search();
        List<int> first = _processes.FindAll(process => !hasGroupSignal || IsOldStepOfOtherGroup(process));
        first.ForEach(process => UnixProcess.Signal(process, UnixProcess.Terminate));
        if (hasGroupSignal)
        {
            await WaitWhileAnyAsync(UnixProcess.IsInOwnGroup, expired.Token).ConfigureAwait(false);
            foreach (int process in _processes.Except(first))
            {
                UnixProcess.Signal(process, UnixProcess.Terminate);
            }
        }

        await WaitWhileAnyAsync(_ => true, expired.Token).ConfigureAwait(false);
        _processes.ForEach(process => UnixProcess.Signal(process, UnixProcess.Kill));
        foreach (int process in _processes.Where(UnixProcess.IsProtected))
        {
            string line = $"Error: process {process} continues without the lock, because etcdctl may not signal it";
            ProgramHost.TryConsole(() => Console.Error.WriteLine(line));
        }
    }

    private static bool IsOldStepOfOtherGroup(int id)
    {
        try
        {
            using Process process = Process.GetProcessById(id);
            return !UnixProcess.IsInOwnGroup(id) && DateTime.UtcNow - process.StartTime.ToUniversalTime() > s_cleanUpAge;
        }
        catch (Exception error) when (error is ArgumentException or InvalidOperationException or Win32Exception)
        {
            // The process has ended.
            return false;
        }
    }

    private async Task WaitWhileAnyAsync(Predicate<int> isAwaited, CancellationToken expired)
    {
        long start = Stopwatch.GetTimestamp();
        while (_processes.Exists(isAwaited) && !expired.IsCancellationRequested)
        {
            // On Linux, a search reads a file for each process of the machine, so a long wait searches less often.
            long pause = Math.Clamp(Stopwatch.GetElapsedTime(start).Ticks / 10, s_shortestPause.Ticks, s_longestPause.Ticks);
            await Task.Delay(TimeSpan.FromTicks(pause), expired).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Search();
        }
    }

    /// <summary>
    /// Drops the processes that have ended, whose ids may be reused, and adds the descendants of the others. Parents come first
    /// in the list and so get their signal first, so that a script cannot start its next step when the current one is ended.
    /// </summary>
    private void Search()
    {
        // The table is read second, so that it has the orphans of every process that is dropped.
        List<int> running = [.. _processes.Where(ProcessTable.IsRunning)];
        var table = new ProcessTable();
        HashSet<int> seen = [.. running];
        running.AddRange(AdoptedSince is { } start ? table.OrphansSince(start).Where(id => id != Helper && seen.Add(id)) : []);
        for (int index = 0; index < running.Count; index++)
        {
            running.AddRange(table.ChildrenOf(running[index]).Where(seen.Add));
        }

        _processes = running;
        found?.Invoke(running);
    }
}
