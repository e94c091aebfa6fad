using Quorate.Replication.Starting;
using Quorate.Server.Replication;

namespace Quorate.Replication.Tests.Members;

/// <summary>Empty members start with the state "new" and a list that names a host of another cluster.</summary>
public sealed class OtherClusterWaitTests
{
    private static readonly TimeSpan s_long = 4 * OtherClusterWait.Silence;

    private VirtualCluster _cluster = VirtualCluster.Started("a");

    [Fact]
    public void New_members_wait_through_a_restart_of_the_host_with_data_and_start_once_it_stays_away()
    {
        _cluster.Put(_cluster[0], "key", "value");
        Task<Member>[] starts = ScaleUp();
        _cluster.RunFor(s_long);
        _cluster[0].Stop();
        _cluster.RunFor(OtherClusterWait.Silence / 2);
        _cluster[0].Start();
        _cluster.RunFor(s_long);

        Assert.DoesNotContain(starts, start => start.IsCompleted);
        Assert.Contains(_cluster[1].Lines, line => line.Contains("etcdctl member add b", StringComparison.Ordinal)
            && line.Contains("stop that member or delete its data directory", StringComparison.Ordinal));

        _cluster[0].Stop();
        _cluster.Wait(Task.WhenAll(starts));
    }

    [Fact]
    public void New_members_start_as_soon_as_the_host_with_data_has_been_emptied()
    {
        _cluster.Put(_cluster[0], "key", "value");
        Task<Member>[] starts = ScaleUp();
        _cluster.RunFor(s_long);

        _cluster[0].Wipe();
        _cluster[0].Start();
        _cluster.RunFor(OtherClusterWait.Silence / 4);

        Assert.All(starts, start => Assert.Equal(_cluster[0].Running.ClusterId, start.IsCompleted ? start.Result.ClusterId : 0));
    }

    [Fact]
    public void A_trial_without_keys_holds_nobody_up()
    {
        Task<Member>[] starts = ScaleUp();

        _cluster.Settle();

        Assert.All(starts, start => Assert.True(start.IsCompletedSuccessfully));
    }

    [Fact]
    public void A_cluster_can_be_rebuilt_host_by_host()
    {
        _cluster = VirtualCluster.Started("a", "b", "c");
        _cluster.Put(_cluster[0], "key", "value");
        _cluster[2].Wipe();
        _cluster[2].Adjust = options => options with { InitialClusterToken = "new" };

        _cluster[2].Start();

        Assert.NotEqual(_cluster[0].Running.ClusterId, _cluster[2].Running.ClusterId);
    }

    private Task<Member>[] ScaleUp()
    {
        VirtualMember[] added = [_cluster.AddMachine("b"), _cluster.AddMachine("c")];
        return [.. added.Select(machine => Member.StartAsync(machine.Options(joins: false), machine, CancellationToken.None))];
    }
}
