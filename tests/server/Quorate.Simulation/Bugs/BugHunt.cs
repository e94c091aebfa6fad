using System.Diagnostics;
using System.Globalization;

namespace Quorate.Simulation.Bugs;

/// <summary>
/// Tests that the simulation finds bugs. Enables one deliberately planted bug at a time, and searches for a seed that
/// fails. The simulation runs in a child process, because a bug can cause a crash or a hang. Both count as finding the bug.
/// </summary>
/// <param name="first">The first seed; null to try the known seed of each bug, and then those from 1 on.</param>
internal sealed class BugHunt(int seeds, int? first)
{
    private static readonly TimeSpan s_standstill = TimeSpan.FromSeconds(120);

    private readonly Dictionary<Bug, bool> _found = [];

    /// <summary>
    /// Runs the simulation for each of the given deliberate bugs, with that bug switched on. Prints the results as a table for
    /// planted-bugs.md. Returns false if the simulation missed a bug.
    /// </summary>
    public async Task<bool> RunAsync(IReadOnlyList<Bug> selected)
    {
        List<KnownBug> bugs = [.. KnownBug.All.Where(bug => selected.Contains(bug.Bug))];
        Console.WriteLine("| bug | in etcd | found by |\n|---|---|---|");
        for (List<KnownBug> left = bugs; left.Count > 0; left = [.. left.Where(bug => !_found.ContainsKey(bug.Bug))])
        {
            await HuntAsync(left);
        }

        int missed = _found.Values.Count(found => !found);
        Console.WriteLine($"\n{bugs.Count - missed} of {bugs.Count} planted bugs were found within {seeds} seeds each.");
        return missed == 0;
    }

    /// <summary>
    /// Starts a child process that runs the simulation with each deliberate bug in turn, and records which bugs it finds. If the
    /// process crashes or hangs, the remaining bugs are left for the next call.
    /// </summary>
    private async Task HuntAsync(List<KnownBug> bugs)
    {
        using Process process = Start(bugs);
        KnownBug? bug = null;
        string? seed = null;
        while (true)
        {
            Task<string?> next = process.StandardOutput.ReadLineAsync();
            if (await Task.WhenAny(next, Task.Delay(s_standstill)) != next)
            {
                process.Kill();
                Report(bug ?? bugs[0], seed, "a run that does not end");
                return;
            }

            string[] words = (await next)?.Split(' ', 2) ?? ["end"];
            switch (words[0])
            {
                case "bug":
                    (bug, seed) = (bugs.Single(each => each.Bug.ToString() == words[1]), null);
                    break;
                case "seed":
                    seed = words[1];
                    break;
                case "found":
                    Report(bug!, seed, words[1]);
                    bug = null;
                    break;
                case "missed":
                    Report(bug!, null, "");
                    bug = null;
                    break;
                case "end":
                    if (bug is not null)
                    {
                        Report(bug, seed, "the end of the process");
                    }
                    else if (!_found.ContainsKey(bugs[0].Bug))
                    {
                        throw new InvalidOperationException("The child process has ended before its first bug.");
                    }

                    return;
            }
        }
    }

    private Process Start(List<KnownBug> bugs)
    {
        string program = Environment.ProcessPath!;
        string[] host = Path.GetFileNameWithoutExtension(program) == "dotnet" ? [Environment.GetCommandLineArgs()[0]] : [];
        string[] from = first is { } seed ? ["--first-seed", seed.ToString(CultureInfo.InvariantCulture)] : [];
        var start = new ProcessStartInfo(program,
        [
            .. host, "--hunt", string.Join(',', bugs.Select(bug => bug.Bug)),
            "--seeds", seeds.ToString(CultureInfo.InvariantCulture), .. from,
        ])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        Process process = Process.Start(start)!;
        process.BeginErrorReadLine();
        return process;
    }

    private void Report(KnownBug bug, string? seed, string by)
    {
        _found[bug.Bug] = seed is not null;
        string reason = (by.Length > 130 ? by[..130] + "…" : by).Replace("|", "/", StringComparison.Ordinal);
        string mark = KnownSeed.Of(bug.Bug) is { IsFrequent: true } ? ", frequent" : "";
        string seen = seed is null ? "**not found**" : $"seed {seed}{mark}: {reason}";
        IEnumerable<string> rows = bug.Rows.Split(", ", StringSplitOptions.RemoveEmptyEntries).Select(row => $"[{row}][spec]");
        Console.WriteLine($"| {bug.Text} (`{bug.Bug}`) | {string.Join(", ", rows)} | {seen} |");
    }
}
