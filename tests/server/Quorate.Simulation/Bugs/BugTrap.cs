using Quorate.Raft.Tests.Properties;
using Quorate.Simulation.Runs;

namespace Quorate.Simulation.Bugs;

/// <summary>
/// The child process of <see cref="BugHunt"/>. It switches on each deliberate bug in turn, runs simulations with different seeds,
/// and prints whether they found the bug.
/// </summary>
internal static class BugTrap
{
    public static int Run(IEnumerable<Bug> bugs, int seeds, int first)
    {
        foreach (Bug bug in bugs)
        {
            Console.WriteLine($"bug {bug}");
            Plant(bug);
            string? found = null;
            for (int seed = first; seed < first + seeds && found is null; seed++)
            {
                Console.WriteLine($"seed {seed}");
                found = KnownBug.All.Single(each => each.Bug == bug).NeedsBareRaft
                    ? FailureOfBareRaft(seed)
                    : Shrinker.Failure(new RunOptions(seed));
            }

            Console.WriteLine(found is null ? "missed" : $"found {found.ReplaceLineEndings(" ")}");
        }

        return 0;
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
