using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>Kills leaders with SIGKILL. QUORATE_LEADER_KILLS sets how many leaders are killed while clients write.</summary>
public sealed class FailoverTests
{
    [Fact]
    public async Task A_put_sent_to_a_follower_just_after_the_leader_is_killed_succeeds_before_the_election_timeout()
    {
        await using TestCluster cluster =
            await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd], "--election-timeout=50000");
        ClusterMember leader = await cluster.LeaderAsync(), follower = cluster.Members.First(member => member != leader);
        await Eventually.HoldsAsync(
            () => Task.FromResult(cluster.Members.TrueForAll(member => member.Program!.Output.Split('\n')
                .Count(line => line.Contains("established TCP streaming", StringComparison.Ordinal)) >= 8)),
            () => "the members have not opened all their streams");
        using var connection = new Connection(follower);

        await leader.KillAsync();
        await connection.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("key") }, deadline: Connection.Within(40));

        await follower.Program!.PrintedAsync("its process seems to have ended");
    }

    [Fact]
    public async Task Killing_leaders_neither_loses_nor_duplicates_a_write()
    {
        int kills = int.TryParse(Environment.GetEnvironmentVariable("QUORATE_LEADER_KILLS"), out int number) ? number : 3;
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        await using var load = new WriteLoad([.. cluster.Members], floods: true);
        for (int round = 0; round < kills; round++)
        {
            ClusterMember leader = await cluster.LeaderAsync();
            load.Members = [.. cluster.Members.Where(member => member != leader)];
            await load.MoreAsync(10);
            await leader.KillAsync();
            await load.MoreAsync(10);
            leader.Restart();
            await cluster.HealthyAsync();
        }

        await load.StopAsync();
        await load.AssertAllThereAsync(cluster.Members[0]);
        await cluster.AssertEqualHashesAsync();

        // Each key is put once and an empty store has revision 1, so the key count must equal the revision minus 1. A duplicated
        // write would add a revision but no key.
        using var connection = new Connection(cluster.Members[0]);
        var all = new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0), CountOnly = true };
        RangeResponse keys = await connection.Kv.RangeAsync(all, deadline: Connection.Within(30));
        Assert.Equal(keys.Header.Revision - 1, keys.Count);
    }
}
