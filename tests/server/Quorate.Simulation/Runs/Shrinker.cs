using System.Diagnostics;

namespace Quorate.Simulation.Runs;

/// <summary>
/// Searches, for a limited time, for the smallest set of faults with which a seed still fails in the same way. It tries omitting
/// ever smaller groups of faults (delta debugging, Zeller and Hildebrandt 2002).
/// </summary>
internal static class Shrinker
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(40);

    public static RunOptions Shrink(RunOptions whole, string failure)
    {
        long start = Stopwatch.GetTimestamp();
        string kind = KindOf(failure);
        bool Fails(RunOptions options) => Stopwatch.GetElapsedTime(start) < s_limit && KindOf(Failure(options) ?? "") == kind;

        List<int> faults = [.. new SimulatedRun(whole).Plan.Select(fault => fault.Number)];
        for (int part = Math.Max(faults.Count / 2, 1); faults.Count > 0;)
        {
            int at = 0;
            while (at < faults.Count)
            {
                List<int> fewer = [.. faults.Take(at), .. faults.Skip(at + part)];
                if (Fails(whole with { Only = fewer.ToHashSet() }))
                {
                    faults = fewer;
                }
                else
                {
                    at += part;
                }
            }

            if (part == 1)
            {
                break;
            }

            part = Math.Max(part / 2, 1);
        }

        RunOptions smallest = whole with { Only = faults.ToHashSet() };
        TimeSpan last = new SimulatedRun(smallest).Plan.Select(fault => fault.At).DefaultIfEmpty().Max();
        RunOptions shorter = smallest with { Seconds = (int)last.TotalSeconds + 1 };
        return Fails(shorter) ? shorter : smallest;
    }

    /// <summary>Runs a seed and returns its failure message; null if it passes.</summary>
    private static string? Failure(RunOptions options)
    {
        try
        {
            new SimulatedRun(options).Run();
            return null;
        }
        catch (Exception error)
        {
            return error.Message;
        }
    }

    /// <summary>
    /// Returns the first words of a failure message, leaving out words with digits, such as ids, indexes and revisions.
    /// </summary>
    private static string KindOf(string failure) =>
        string.Join(' ', failure.Split(' ').Where(word => !word.Any(char.IsDigit)).Take(8));
}
