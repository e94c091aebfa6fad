using Quorate.Protocol;
using Quorate.Replication.Tests.Members;

namespace Quorate.Replication.Tests.Start.Joining;

public sealed class JoinPromotionTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void A_joining_member_asks_the_leader_itself_for_its_promotion(int leader)
    {
        var cluster = new VirtualCluster("a", "b", "c");
        var joining = new JoiningCluster(cluster);
        joining.Bootstrap([.. cluster.Machines]);
        cluster.MoveLeader(cluster[leader]);
        cluster.Leader.PromotionRefusal = EtcdErrors.NotLeader;
        VirtualMember newcomer = cluster.AddMachine("d");

        joining.Join(newcomer);

        Assert.False(newcomer.Running.IsLearner);
        Assert.Single(joining.Requests, "promote");
    }
}
