using System.Diagnostics;

namespace Quorate.Bench;

/// <summary>How long the writers at two followers wait when the leader's process ends, and when it does not.</summary>
internal static class FailoverRows
{
    private const int Rounds = 5;

    /// <summary>How long a writer runs before the signal, and after the end of the leader's process.</summary>
    private static readonly TimeSpan s_margin = TimeSpan.FromMilliseconds(500);

    /// <summary>Two seconds after its start, a member compacts its heap once. That pause is not the leader's.</summary>
    private static readonly TimeSpan s_settling = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(1);

    public static IReadOnlyList<Row> All { get; } =
        [RowOf("leader-stays", Signal.None), RowOf("leader-kill", Signal.Kill), RowOf("leader-stop", Signal.Terminate)];

    private static Row RowOf(string name, Signal signal) => new(name, Group.Own, (server, _) =>
    {
        (TimeSpan Pause, int Failures)[] rounds = [.. Enumerable.Range(0, Rounds).Select(_ => MeasureOnce(server, signal))];
        double[] pauses = [.. rounds.Select(round => round.Pause.TotalMilliseconds).Order()];
        return
        [
            new("pause ms", pauses[Rounds / 2]), new("longest pause ms", pauses[^1]),
            new("failed calls", rounds.Sum(round => round.Failures)),
        ];
    })
    {
        Members = 3,
    };

    private static (TimeSpan Pause, int Failures) MeasureOnce(ServerUnderTest server, Signal signal)
    {
        server.Reset();
        Thread.Sleep(s_settling);
        using var stop = new CancellationTokenSource();
        Task<(TimeSpan Pause, int Failures)>[] writers = [.. server.Addresses.Skip(1)
            .Select(address => Task.Factory.StartNew(() => Write(address, stop.Token), TaskCreationOptions.LongRunning))];
        Thread.Sleep(s_margin);
        if (signal != Signal.None)
        {
            server.End(0, signal);
        }

        stop.CancelAfter(s_margin);
        return (writers.Max(writer => writer.Result.Pause), writers.Sum(writer => writer.Result.Failures));
    }

    /// <summary>Makes one put after the other. Returns the longest time between two successes, and how many failed.</summary>
    private static (TimeSpan Pause, int Failures) Write(string address, CancellationToken stop)
    {
        using var connection = new LeanConnection(address, 2379, Requests.Put);
        (TimeSpan longest, int failures) = (TimeSpan.Zero, 0);
        for (var pause = Stopwatch.StartNew(); pause.Elapsed < s_limit;)
        {
            if (connection.Ask(Requests.PutOf(0)) == 0)
            {
                failures++;
                continue;
            }

            longest = pause.Elapsed > longest ? pause.Elapsed : longest;
            pause.Restart();
            if (stop.IsCancellationRequested)
            {
                return (longest, failures);
            }
        }

        throw new IOException($"the member at {address} accepts no more writes");
    }
}
