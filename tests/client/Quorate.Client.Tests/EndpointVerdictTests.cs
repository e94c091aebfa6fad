using System.Net;

namespace Quorate.Client.Tests;

/// <summary>The verdict accounts for every endpoint of the client.</summary>
public sealed class EndpointVerdictTests
{
    private readonly ModelCluster _cluster = new(3) { TellsContacts = true };

    /// <summary>A recovery keeps the cluster's id, and the same flags give the same ids to members too.</summary>
    [Theory]
    [InlineData(8, 0x99)]
    [InlineData(7, 0x99)]
    [InlineData(7, 0x1100000000000001)]
    public void Endpoints_of_two_clusters_are_a_fault_in_any_order(ulong clusterId, ulong memberId)
    {
        AddStranger(9, clusterId, memberId);

        Assert.Contains(Judge(_cluster.Connect(1, 9)).Concerns, IsOtherCluster);
        Assert.Contains(Judge(_cluster.Connect(9, 1)).Concerns, IsOtherCluster);
    }

    [Fact]
    public void Clusters_with_the_same_ids_and_URLs_are_told_apart_by_their_histories()
    {
        _cluster.Strangers[3] = new ModelCluster(3) { TellsContacts = true, History = 2 };

        Assert.Contains(Judge(_cluster.Connect(1, 3)).Concerns, IsOtherCluster);
    }

    [Fact]
    public void A_member_that_was_just_replaced_is_no_second_cluster()
    {
        _cluster.Strangers[4] = new ModelCluster(4) { TellsContacts = true };

        Assert.Empty(Judge(_cluster.Connect(1, 4)).Concerns);
    }

    [Fact]
    public async Task Each_address_of_a_name_is_asked_and_one_that_responds_is_enough()
    {
        await using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = ["http://etcd.test:2379"],
            Transport = _cluster,
            CallTimeout = TimeSpan.FromMinutes(1),
            Lookup = (_, _) => Task.FromResult<IPAddress[]>([IPAddress.Parse("10.0.0.1"), IPAddress.Parse("10.0.0.9")]),
        });
        Assert.Empty((await client.GetVerdictAsync()).Concerns);

        AddStranger(9, 8, 0x99);
        Assert.Contains((await client.GetVerdictAsync()).Concerns, IsOtherCluster);
    }

    [Fact]
    public void An_endpoint_without_a_response_is_reported_once()
    {
        _cluster[3].IsRunning = false;

        IReadOnlyList<Concern> concerns = Judge(_cluster.Connect(1, 2, 3, 9)).Concerns;

        Assert.Equal([("member_down", true), ("silent_endpoint", false)], concerns.Select(each => (each.KindName, each.IsFault)));
        Assert.Contains("10.0.0.9:2379", concerns[1].Text);
    }

    [Fact]
    public void A_member_that_has_become_a_cluster_of_its_own_does_not_count_as_up()
    {
        _cluster[3].IsRunning = false;
        AddStranger(3, _cluster.Id, _cluster[3].Id);

        ClusterVerdict verdict = Judge(_cluster.Connect(1));

        Assert.Equal((0, MemberCondition.Isolated), (verdict.FailureTolerance, verdict.Members[2].Condition));
    }

    [Fact]
    public void The_faults_of_a_member_that_the_client_cannot_reach_are_taken_from_its_peers()
    {
        _cluster[2].IsHidden = _cluster[2].IsStalled = true;
        _cluster[3].IsHidden = _cluster[3].HasDiverged = true;

        ClusterVerdict verdict = Judge(_cluster.Connect(1));

        Assert.Equal((MemberCondition.Behind, true), (verdict.Members[1].Condition, verdict.Members[2].HasDiverged));
    }

    private static bool IsOtherCluster(Concern concern) => concern is { KindName: "other_cluster", IsFault: true };

    private void AddStranger(int host, ulong clusterId, ulong memberId) => _cluster.Strangers[host] = new ModelCluster(0)
    {
        Id = clusterId,
        Leader = memberId,
        Members = { new(memberId, host) { Name = "other", IsRunning = true } },
    };

    private ClusterVerdict Judge(EtcdClient client)
    {
        using (client)
        {
            return _cluster.Run(client.GetVerdictAsync)!;
        }
    }
}
