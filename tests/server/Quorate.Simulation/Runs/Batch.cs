using System.Diagnostics;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Reporting;

namespace Quorate.Simulation.Runs;

/// <summary>Runs the simulation with many seeds, one after another, and prints statistics.</summary>
/// <param name="stopsAtFailure">Whether to stop at the first seed that fails, without reducing its faults.</param>
internal sealed class Batch(RunOptions options, int first, int seeds, TimeSpan time, bool stopsAtFailure)
{
    private const int MostFailures = 3;
    private const int ExitCodeOfHang = 3;

    private static readonly TimeSpan s_reportInterval = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan s_longestRun = TimeSpan.FromMinutes(3);

    private readonly Stopwatch _watch = Stopwatch.StartNew();
    private readonly SortedDictionary<FaultKind, long> _faults = [];
    private long _events;
    private long _answered;
    private long _answeredByLearners;
    private long _unanswered;
    private long _revisions;
    private long _elections;
    private long _lost;
    private long _doubled;
    private long _grants;
    private long _late;
    private long _garbage;
    private int _done;
    private int _failed;
    private double _virtualSeconds;

    /// <summary>Runs until all seeds are done or the time is up. Returns the number of failures.</summary>
    public int Run()
    {
        string count = seeds == int.MaxValue ? $"as many seeds as {time.TotalSeconds} s have room for" : $"{seeds} seeds";
        Console.WriteLine($"first seed {first}, {count}");
        TimeSpan told = TimeSpan.Zero;
        for (int seed = first; _done < seeds && _watch.Elapsed < time && _failed < (stopsAtFailure ? 1 : MostFailures); seed++)
        {
            Run(seed);
            if (_watch.Elapsed - told >= s_reportInterval)
            {
                told = _watch.Elapsed;
                Console.WriteLine($"{_done} seeds, {Simulated}, {_failed} failures");
            }
        }

        Console.WriteLine($"{_done} seeds in {_watch.Elapsed.TotalSeconds:f0} s: {Simulated}");
        Console.WriteLine($"{_events} events, {_answered} calls answered ({_answeredByLearners} by learners), {_unanswered} not, "
            + $"{_revisions} revisions, {_elections} leaders, {_grants} locks granted");
        Console.WriteLine($"messages: lost {_lost}, doubled {_doubled}, held up {_late}, made garbage {_garbage}");
        Console.WriteLine("faults: " + string.Join(", ", _faults.Select(pair => $"{pair.Key} {pair.Value}")));
        Console.WriteLine(_failed == 0 ? "all invariants hold" : $"{_failed} seeds failed");
        return _failed;
    }

    private string Simulated =>
        $"{_virtualSeconds / 3600:f1} simulated hours, {_virtualSeconds / 3600 / _watch.Elapsed.TotalMinutes:f1} a minute";

    private void Run(int seed)
    {
        var run = new SimulatedRun(options with { Seed = seed });
        try
        {
            TimeSpan limit = Environment.CpuUsage.TotalTime + s_longestRun;
            using var guard = new Timer(_ => EndAfter(limit, seed), null, s_reportInterval, s_reportInterval);
            run.Run();
        }
        catch (Exception failure)
        {
            _failed++;
            Console.WriteLine($"seed {seed} FAILED: {failure.Message}");
            if (!stopsAtFailure)
            {
                Replay.Explain(Shrinker.Shrink(options with { Seed = seed }, failure.Message));
            }
        }

        _done++;
        foreach ((FaultKind kind, long count) in run.Faults)
        {
            _faults[kind] = _faults.GetValueOrDefault(kind) + count;
        }

        ClusterOfMachines cluster = run.Cluster;
        _events += cluster.Scheduler.Events;
        _answered += cluster.Answered;
        _answeredByLearners += cluster.AnsweredByLearners;
        _unanswered += cluster.Unanswered;
        _revisions += cluster.Truth.Count;
        _elections += cluster.Invariants.Elections;
        _grants += run.Grants;
        _virtualSeconds += cluster.Scheduler.Now.TotalSeconds;
        (_lost, _doubled) = (_lost + cluster.Network.Dropped, _doubled + cluster.Network.Duplicated);
        (_late, _garbage) = (_late + cluster.Network.HeldUp, _garbage + cluster.Network.Garbage);
    }

    /// <summary>
    /// Reports that a seed's run hangs, and exits the process. An endless loop that does not advance virtual time cannot be
    /// stopped in any other way. The limit is in processor time, because CI runs the simulator at the lowest priority.
    /// </summary>
    private static void EndAfter(TimeSpan limit, int seed)
    {
        if (Environment.CpuUsage.TotalTime > limit)
        {
            Console.WriteLine($"seed {seed} FAILED: it does not end");
            Environment.Exit(ExitCodeOfHang);
        }
    }
}
