using System.Net;

namespace Quorate.Client.Tests;

/// <summary>Tests the changes of membership that take a member's name, and the search for the leader. m1 leads.</summary>
public sealed class MemberByNameTests
{
    private readonly ModelCluster _cluster = new(3);

    [Fact]
    public void A_member_is_updated_made_the_leader_and_removed_by_its_name_or_id()
    {
        using EtcdClient client = _cluster.Connect(3, 1);

        Run(token => client.UpdateMemberAsync("m2", [ModelCluster.PeerUrl(2)], token));
        Run(token => client.MoveLeaderAsync("m3", token));
        Run(token => client.RemoveMemberAsync("m2", token));
        Run(token => client.RemoveMemberAsync($"{_cluster[1].Id:x}", token));

        Assert.Equal(["update 2", "lead 3", "remove 2", "remove 1"], _cluster.Changes);
    }

    [Fact]
    public void An_unknown_shared_or_empty_name_changes_nothing()
    {
        _cluster[3].Name = "m2";
        using EtcdClient client = _cluster.Connect(1);

        EtcdException unknown = Assert.Throws<EtcdException>(() => Run(token => client.RemoveMemberAsync("db1", token)));
        Assert.Throws<ArgumentException>(() => Run(token => client.RemoveMemberAsync("m2", token)));
        Assert.Throws<ArgumentException>(() => Run(token => client.RemoveMemberAsync("", token)));

        Assert.Equal((EtcdErrorKind.MemberNotFound, "no member has the name or ID db1; the members are m1, m2, m2"),
            (unknown.Kind, unknown.Advice));
        Assert.Empty(_cluster.Changes);
    }

    [Fact]
    public void A_promotion_waits_for_the_learner_that_gets_the_name_of_a_voter()
    {
        using EtcdClient client = _cluster.Connect(1);
        Run(token => client.AddMemberAsync([ModelCluster.PeerUrl(9)], isLearner: true, token));

        Run(token => client.PromoteMemberAsync("m3", waitsForCatchUp: true, token), () => _cluster.Start(9, "m3"));

        Assert.Equal(["add 9", "promote 9"], _cluster.Changes);
    }

    [Fact]
    public void A_removal_waits_as_long_as_it_may_and_keeps_to_the_member_that_had_the_name()
    {
        _cluster.RefusesRemovals = true;
        using EtcdClient client = _cluster.Connect(1);

        EtcdException late = Assert.Throws<EtcdException>(() =>
            Run(token => client.RemoveMemberAsync(_cluster[3].Id, TimeSpan.FromSeconds(5), token)));
        Run(token => client.RemoveMemberAsync("m3", TimeSpan.FromSeconds(5), token), () =>
        {
            (_cluster[2].Name, _cluster[3].Name) = ("m3", "renamed");
            _cluster.RefusesRemovals = false;
        });

        Assert.Equal(EtcdErrorKind.UnhealthyCluster, late.Kind);
        Assert.Equal(["remove 3"], _cluster.Changes);
    }

    [Fact]
    public async Task The_leader_is_found_at_any_address_of_a_name_although_another_is_dead()
    {
        _cluster[2].IsRunning = false;
        await using var client = new EtcdClient(Patient.Options with
        {
            Endpoints = ["http://all.example:2379"],
            Transport = _cluster,
            Lookup = (_, _) => Task.FromResult(Array.ConvertAll(["10.0.0.3", "10.0.0.2", "10.0.0.1"], IPAddress.Parse)),
        });

        await client.MoveLeaderAsync(_cluster[3].Id);
        await client.MoveLeaderAsync(_cluster[1].Id);

        Assert.Equal(["lead 3", "lead 1"], _cluster.Changes);
    }

    [Fact]
    public void A_leader_at_no_endpoint_is_not_called()
    {
        using EtcdClient client = _cluster.Connect(2);

        Assert.Equal(EtcdErrorKind.NotLeader,
            Assert.Throws<EtcdException>(() => Run(token => client.MoveLeaderAsync("m3", token))).Kind);
    }

    private void Run(Func<CancellationToken, Task> call, Action? meanwhile = null) => Assert.NotNull(_cluster.Run(async token =>
    {
        await call(token);
        return "done";
    }, () =>
    {
        meanwhile?.Invoke();
        return true;
    }));
}
