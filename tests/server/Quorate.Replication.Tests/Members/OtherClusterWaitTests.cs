using Quorate.Replication.Running;
using Quorate.Replication.Start;

namespace Quorate.Replication.Tests.Members;

/// <summary>Empty members start with the state "new" and a list that names a host of another cluster.</summary>
public sealed class OtherClusterWaitTests
{
    private static readonly TimeSpan s_long = TimeSpan.FromMinutes(1);

    private VirtualCluster _cluster = VirtualCluster.Started("a");

    private string LastWaitingLine =>
        _cluster[1].Lines.Last(line => line.Contains("waiting to bootstrap", StringComparison.Ordinal));

    [Fact]
    public void New_members_wait_however_long_the_host_with_data_is_silent()
    {
        _cluster.Put(_cluster[0], "key", "value");
        Task<Member>[] starts = ScaleUp();
        _cluster.RunFor(s_long);
        Assert.Contains("error=cluster ID mismatch", LastWaitingLine);
        Assert.Contains("etcdctl member add b", LastWaitingLine);

        _cluster[0].Stop();
        _cluster.RunFor(TimeSpan.FromSeconds(3));
        Assert.Contains("If it is gone for good, restart this member", LastWaitingLine);
        _cluster.RunFor(10 * s_long);
        _cluster[0].Start();
        _cluster.RunFor(s_long);

        Assert.DoesNotContain(starts, start => start.IsCompleted);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_member_that_was_added_is_told_only_the_flag_that_it_lacks(bool hasKeys)
    {
        if (hasKeys)
        {
            _cluster.Put(_cluster[0], "key", "value");
        }

        VirtualMember added = _cluster.AddMachine("b");
        _cluster.Wait(_cluster[0].Running.AddMemberAsync([added.PeerUrl], isLearner: true, CancellationToken.None));

        Task<Member> start = new MemberStart(added.Options(joins: false), added).RunAsync(default);
        _cluster.RunFor(s_long);

        Assert.False(start.IsCompleted);
        Assert.EndsWith("remedy=that cluster already lists this member: start it with --initial-cluster-state=existing",
            LastWaitingLine);
    }

    [Fact]
    public void New_members_start_as_soon_as_the_host_with_data_has_been_emptied()
    {
        _cluster.Put(_cluster[0], "key", "value");
        Task<Member>[] starts = ScaleUp();
        _cluster.RunFor(s_long);

        _cluster[0].Wipe();
        _cluster[0].Start();
        _cluster.RunFor(TimeSpan.FromSeconds(4));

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
        return [.. added.Select(machine => new MemberStart(machine.Options(joins: false), machine).RunAsync(default))];
    }
}
