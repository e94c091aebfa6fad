using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>Members that are 100 ms apart. One renewal after another would take minutes.</summary>
public sealed class DistantMembersTests
{
    private const int Leases = 1000;
    private const int BaseTtl = 1000;

    [Fact]
    public async Task One_stream_renews_many_leases_at_any_member()
    {
        await using TestCluster cluster = await StartAsync([Programs.Etcd, Programs.Etcd]);

        await Task.WhenAll(cluster.Members.Select(member => RenewAsync(member, Leases)));
    }

    [Theory]
    [GoReleases(From = "3.5")]
    public async Task One_stream_renews_many_leases_whether_Go_etcd_leads_or_follows(string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster =
            await StartAsync([Programs.Etcd, go.Etcd], ours: go.CompatFlag);
        foreach (ClusterMember next in cluster.Members)
        {
            using Connection leader = new(await cluster.LeaderAsync()), target = new(next);
            StatusResponse status = await target.Maintenance.StatusAsync(new StatusRequest());
            await leader.Maintenance.MoveLeaderAsync(new MoveLeaderRequest { TargetID = status.Header.MemberId });

            await Task.WhenAll(RenewAsync(cluster.Members[0], Leases), RenewAsync(cluster.Members[1], count: 2));
        }
    }

    private static Task<TestCluster> StartAsync(string[] programs, params string[] ours) =>
        TestCluster.StartAsync(Host.Loopbacks(programs.Length), programs, member =>
        {
            member.DelayPeers(TimeSpan.FromMilliseconds(100));
            member.ExtraArguments.AddRange(member.Executable == Programs.Etcd ? ours : []);
        });

    private static async Task RenewAsync(ClusterMember member, int count)
    {
        // A response that waits behind another reports the rest of its TTL. The TTLs are further apart than the deadline.
        const int Step = 100;
        using var connection = new Connection(member);
        LeaseGrantResponse[] granted = await Task.WhenAll(Enumerable.Range(BaseTtl, count)
            .Select(ttl => connection.Leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = ttl * Step }).ResponseAsync));
        List<(long Id, long Ttl)> expected = [.. granted.Select(lease => (lease.ID, lease.TTL))];
        expected.Insert(count / 2, (Id: 1, Ttl: 0));

        using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream =
            connection.Leases.LeaseKeepAlive(deadline: Connection.Within(60));
        foreach ((long id, _) in expected)
        {
            await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id });
        }

        await stream.RequestStream.CompleteAsync();
        Assert.Equal(expected, await stream.ResponseStream.ReadAllAsync()
            .Select(each => (each.ID, (each.TTL + Step - 1) / Step * Step)).ToListAsync());
    }
}
