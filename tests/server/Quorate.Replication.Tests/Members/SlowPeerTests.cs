using Quorate.Replication.Membership;

namespace Quorate.Replication.Tests.Members;

public sealed class SlowPeerTests
{
    [Fact]
    public void A_new_member_waits_for_slow_members_if_too_few_respond_at_once()
    {
        var cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(TimeSpan.FromSeconds(6));
        VirtualMember fourth = cluster.AddMachine("d");
        ClusterMember added = cluster.Wait(cluster.Leader.Running.AddMemberAsync([fourth.PeerUrl], false, default));
        cluster[1].QueryTime = cluster[2].QueryTime = TimeSpan.FromSeconds(5);

        fourth.Start(joins: true);

        Assert.Equal(added.Id, fourth.Running.Id);
    }
}
