using Quorate.Replication.Running;

namespace Quorate.Replication.Tests.Start.Joining;

/// <summary>Tests starting etcd with --join on a data directory that is left over from a single-member cluster.</summary>
public sealed class LeftoverClusterTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void At_most_one_of_several_single_member_clusters_keeps_running_if_they_all_try_to_join_each_other(bool haveSameIds)
    {
        var cluster = new VirtualCluster("a", "b", "c");
        foreach (VirtualMember machine in cluster.Machines)
        {
            string url = machine.PeerUrl;
            machine.PeerUrl = haveSameIds ? "http://localhost:2380" : url;
            cluster.InitialCluster = [(machine.Name, [machine.PeerUrl])];
            machine.Start();
            cluster.Wait(machine.Running.Ready);
            machine.Stop();
            machine.PeerUrl = url;
        }

        var joining = new JoiningCluster(cluster);
        Task<Member>[] starts = [.. cluster.Machines.Select(machine => joining.Start(machine))];
        cluster.RunFor(TimeSpan.FromSeconds(20));

        Exception?[] failures = [.. starts.Select(start => start.Exception?.InnerException ?? cluster.Wait(start).Failure)];
        Assert.InRange(failures.Count(failure => failure is null), 0, 1);
        Assert.All(failures.OfType<Exception>(), failure => Assert.StartsWith("there are two clusters", failure.Message));

        // Only a survivor corrects its own peer URL.
        Assert.Equal(haveSameIds && failures.Contains(null) ? ["update"] : [], joining.Requests);
    }
}
