using Quorate.Raft.Tests.Properties;
using Quorate.Simulation.Runs;

namespace Quorate.Simulation.Bugs;

/// <summary>
/// The child process of <see cref="BugHunt"/>. It switches on each deliberate bug in turn, runs simulations with different seeds,
/// and prints whether they found the bug.
/// </summary>
internal static class BugTrap
{
    public static int Run(IEnumerable<Bug> bugs, int seeds, int? first)
    {
        foreach (Bug bug in bugs)
        {
            int[] known = first is null && KnownSeed.Of(bug) is { } listed ? [listed.Seed] : [];
            Console.WriteLine($"bug {bug}");
            string? found = known.Union(Enumerable.Range(first ?? 1, seeds)).Select(seed => FailureCausedBy(bug, seed))
                .FirstOrDefault(failure => failure is not null);
            Console.WriteLine(found is null ? "missed" : $"found {found.ReplaceLineEndings(" ")}");
        }

        return 0;
    }

    /// <summary>A seed that also fails without the bug has not found it.</summary>
    private static string? FailureCausedBy(Bug bug, int seed)
    {
        Console.WriteLine($"seed {seed}");
        return FailureWith(bug) is { } failure && FailureWith(Bug.None) is null ? failure : null;

        string? FailureWith(Bug planted)
        {
            Plant(planted);
            return KnownBug.All.Single(each => each.Bug == bug).NeedsBareRaft
                ? FailureOfBareRaft(seed)
                : Shrinker.Failure(new RunOptions(seed));
        }
    }

    private static string? FailureOfBareRaft(int seed)
    {
        try
        {
            var cluster = new RandomCluster(seed);
            cluster.Run(4_000);
            cluster.Heal();
            return null;
        }
        catch (Exception error)
        {
            return error.Message;
        }
    }
}
