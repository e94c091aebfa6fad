using System.Diagnostics;
using System.Globalization;

namespace Quorate.Simulation.Bugs;

/// <summary>
/// Tests that the simulation finds bugs. Enables one deliberately planted bug at a time, and counts the seeds that it takes to
/// get a failure. The simulation runs in a child process, because a bug can cause a crash or a hang. Both count as finding the
/// bug.
/// </summary>
internal sealed class BugHunt(int seeds, int first)
{
    private static readonly TimeSpan s_standstill = TimeSpan.FromSeconds(120);

    private readonly Dictionary<Bug, (int After, string By)> _found = [];

    /// <summary>
    /// Runs the simulation for each of the named deliberate bugs, with that bug switched on. Prints the results as a table for
    /// planted-bugs.md. Returns false if the simulation missed a bug.
    /// </summary>
    public async Task<bool> RunAsync(IReadOnlyList<string> names)
    {
        List<KnownBug> bugs = [.. KnownBug.All.Where(bug =>
            names.Count == 0 || names.Contains(bug.Bug.ToString(), StringComparer.OrdinalIgnoreCase))];
        Console.WriteLine("| bug | in etcd | found by |\n|---|---|---|");
        for (List<KnownBug> left = bugs; left.Count > 0; left = [.. left.Where(bug => !_found.ContainsKey(bug.Bug))])
        {
            await HuntAsync(left);
        }

        int missed = _found.Values.Count(found => found.After == 0);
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
        int begun = 0;
        while (true)
        {
            Task<string?> next = process.StandardOutput.ReadLineAsync();
            if (await Task.WhenAny(next, Task.Delay(s_standstill)) != next)
            {
                process.Kill();
                Report(bug ?? bugs[0], begun, "a run that does not end");
                return;
            }

            string[] words = (await next)?.Split(' ', 2) ?? ["end"];
            switch (words[0])
            {
                case "bug":
                    (bug, begun) = (bugs.Single(each => each.Bug.ToString() == words[1]), 0);
                    break;
                case "seed":
                    begun++;
                    break;
                case "found":
                    Report(bug!, begun, words[1]);
                    bug = null;
                    break;
                case "missed":
                    Report(bug!, 0, "");
                    bug = null;
                    break;
                case "end":
                    if (bug is not null)
                    {
                        Report(bug, begun, "the end of the process");
                    }

                    return;
            }
        }
    }

    private Process Start(List<KnownBug> bugs)
    {
        string program = Environment.ProcessPath!;
        string[] host = Path.GetFileNameWithoutExtension(program) == "dotnet" ? [Environment.GetCommandLineArgs()[0]] : [];
        var start = new ProcessStartInfo(program,
        [
            .. host, "--hunt", string.Join(',', bugs.Select(bug => bug.Bug)),
            "--seeds", seeds.ToString(CultureInfo.InvariantCulture), "--first-seed", first.ToString(CultureInfo.InvariantCulture),
        ])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        Process process = Process.Start(start)!;
        process.BeginErrorReadLine();
        return process;
    }

    private void Report(KnownBug bug, int after, string by)
    {
        _found[bug.Bug] = (after, by);
        string reason = (by.Length > 130 ? by[..130] + "…" : by).Replace("|", "/", StringComparison.Ordinal);
        string seen = after == 0 ? "**not found**" : $"{after} {(after == 1 ? "seed" : "seeds")}: {reason}";
        IEnumerable<string> rows = bug.Rows.Split(", ", StringSplitOptions.RemoveEmptyEntries).Select(row => $"[{row}][spec]");
        Console.WriteLine($"| {bug.Text} (`{bug.Bug}`) | {string.Join(", ", rows)} | {seen} |");
    }
}
