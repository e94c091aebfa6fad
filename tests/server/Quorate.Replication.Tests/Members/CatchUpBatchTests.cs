namespace Quorate.Replication.Tests.Members;

public sealed class CatchUpBatchTests
{
    /// <summary>Tiny entries can have large effects, which wait in memory: a put can keep a large value.</summary>
    [Fact]
    public void A_member_that_catches_up_stops_for_the_commit_in_the_middle_of_the_entries_of_one_message()
    {
        const int BatchLimit = 5, Puts = 300;
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember follower = cluster.Machines.First(machine => machine != cluster.Leader);
        follower.Stop();
        for (int key = 0; key < Puts; key++)
        {
            cluster.Put(cluster.Leader, $"{key}", "");
        }

        follower.Adjust = options => options with { BackendBatchLimit = BatchLimit };
        follower.MayRun = loop => loop != "committer";
        follower.Start();
        int? uncommitted = null;
        follower.Running.Backend.Committed += _ => uncommitted ??= follower.Running.Backend.PendingOperations;
        cluster.Until(() => VirtualCluster.Peek(follower, $"{Puts - 1}") is not null);

        Assert.Equal(10 * BatchLimit, uncommitted);
    }
}
