using Quorate.Simulation.Runs;

namespace Quorate.Simulation.Reporting;

/// <summary>Repeats the simulation run of one random seed, for debugging.</summary>
internal static class Replay
{
    private static readonly TimeSpan s_detail = TimeSpan.FromMilliseconds(1500);

    /// <summary>
    /// Runs the simulation with one seed, optionally with an event trace and a timeline picture. Returns the number of failures.
    /// </summary>
    /// <param name="picture">The path of an SVG file to write; null for none.</param>
    /// <param name="isTwice">If true, the simulation is run twice, and both event traces must be equal.</param>
    public static int Run(RunOptions options, string? picture, bool isTwice)
    {
        var timeline = picture is null ? null : new Timeline();
        var run = new SimulatedRun(options with { Timeline = timeline });
        string? failure = null;
        try
        {
            run.Run();
            if (isTwice)
            {
                var again = new SimulatedRun(options with { Lines = null });
                again.Run();
                failure = again.Cluster.Trace.Hash == run.Cluster.Trace.Hash ? null
                    : "the same seed went another way the second time";
            }
        }
        catch (Exception error)
        {
            failure = error.Message;
            Console.WriteLine(error);
        }

        if (picture is not null)
        {
            Draw(run, timeline!, options, failure, picture);
        }

        Console.WriteLine(failure is null ? "all invariants hold" : $"FAILED: {failure}");
        return failure is null ? 0 : 1;
    }

    /// <summary>
    /// Prints the smallest set of faults that reproduces a failure, the run's last events, and the command for a full trace.
    /// </summary>
    public static void Explain(RunOptions options)
    {
        var timeline = new Timeline();
        var run = new SimulatedRun(options with { Timeline = timeline });
        string failure = "not again";
        try
        {
            run.Run();
        }
        catch (Exception error)
        {
            failure = error.Message;
        }

        string faults = string.Join(", ",
            run.Plan.Select(fault => $"{fault.Number} {fault.Kind} at {fault.At.TotalSeconds:f1} s"));
        Console.WriteLine($"  needed for it: {(run.Plan.Count == 0 ? "no fault at all" : faults)}");
        foreach (string line in run.Cluster.Trace.Last)
        {
            Console.WriteLine("  " + line);
        }

        Console.WriteLine($"  {failure}");
        string picture = Path.Combine(Path.GetTempPath(), $"quorate-seed-{options.Seed}.svg");
        Draw(run, timeline, options, failure, picture);
        Console.WriteLine($"  every line of it: {options.Words} --trace");
    }

    private static void Draw(SimulatedRun run, Timeline timeline, RunOptions options, string? failure, string path)
    {
        var picture = new TimelinePicture(timeline, run.Cluster.Machines.Count, run.Cluster.Scheduler.Now,
            $"seed {options.Seed} with {run.Plan.Count} faults: {run.Cluster.Machines.Count} machines", failure);
        File.WriteAllText(path, picture.Draw(s_detail));
        Console.WriteLine($"  picture: {path}");
    }
}
