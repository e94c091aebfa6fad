using System.Diagnostics;
using Quorate.Simulation.Disks;

namespace Quorate.Simulation.Runs;

/// <summary>
/// Runs a simulation many times. Each run makes one file system call of one member fail, until every call has failed with every
/// kind of error. No acknowledged write may be lost, no response may be wrong, and the other members must keep working.
/// </summary>
/// <param name="seed">Selects which file system calls are made to fail, if there is not enough time to try all.</param>
/// <param name="time">In processor time, so that a run at a low priority tries as many calls.</param>
internal sealed class EveryCall(int seed, TimeSpan time)
{
    private const int MostFailures = 3;

    private readonly Stopwatch _watch = Stopwatch.StartNew();

    /// <summary>Returns the number of failed runs.</summary>
    public int Run()
    {
        var whole = new SimulatedRun(new RunOptions(1, Failing: new FailingCall(0, CallFailure.InputOutput)));
        whole.Run();
        long calls = whole.Subject.Calls;
        FailingCall[] all = [.. from number in Enumerable.Range(1,
            (int)calls) from failure in Enum.GetValues<CallFailure>() select new FailingCall(number, failure)];
        if (time < TimeSpan.MaxValue)
        {
            new Random(seed).Shuffle(all);
        }

        int tried = 0, findings = 0;
        var places = new HashSet<long>();
        foreach (FailingCall call in all)
        {
            if (Environment.CpuUsage.TotalTime >= time || findings >= MostFailures)
            {
                break;
            }

            var run = new SimulatedRun(new RunOptions(1, Failing: call));
            try
            {
                run.Run();
            }
            catch (Exception error)
            {
                findings++;
                Console.WriteLine($"call {call} ({run.Subject.FailedCall}) FAILED: {error.Message}\n"
                    + $"  every line of it: --call {call} --trace");
            }

            if (run.Subject.FailedCall is not null)
            {
                tried++;
                places.Add(call.Number);
            }
        }

        Console.WriteLine($"seed {seed}: {tried} failures at {places.Count} of {calls} calls were tried "
            + $"in {_watch.Elapsed.TotalSeconds:f0} s, "
            + (findings == 0 ? "without a finding" : $"{findings} with a finding"));
        return findings;
    }
}
