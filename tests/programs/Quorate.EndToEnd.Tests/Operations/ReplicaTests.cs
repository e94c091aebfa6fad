using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Mixed;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>A learner that nobody promotes serves as a read replica.</summary>
public sealed class ReplicaTests : IDisposable
{
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("key");
    private static readonly Grpc.Core.Metadata s_requiresLeader = new() { { "hasleader", "true" } };

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-replica-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task A_replica_takes_snapshots_hashes_and_backups_off_the_voters_and_can_be_defragmented()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember replica = await AddReplicaAsync(cluster, Host.Loopback());
        Ctl ctl = Ctl.To(replica) with { Options = ["--command-timeout=60s"] };
        using Connection voter = new(cluster.Members[0]), calls = new(replica);
        await voter.Kv.PutAsync(new PutRequest { Key = s_key, Value = ByteString.CopyFrom(new byte[1_000_000]) });
        long revision = (await voter.Kv.PutAsync(new PutRequest { Key = s_key, Value = s_key })).Header.Revision;
        await ctl.RunAsync("compact", "--physical", $"{revision}");

        await ctl.RunAsync("defrag");
        Assert.InRange((await calls.Maintenance.StatusAsync(new StatusRequest())).DbSize, 1, 999_999);
        uint hash = (await voter.Maintenance.HashKVAsync(new HashKVRequest())).Hash;
        Assert.StartsWith($"{replica.Host.ClientUrl}, {hash}", await ctl.RunAsync("endpoint", "hashkv"));
        await ctl.RunAsync("snapshot", "save", $"{_folder}/snapshot.db");
        Assert.Contains($"\"revision\":{revision},",
            await Command.OutputAsync(Programs.Etcdutl, ["snapshot", "status", $"{_folder}/snapshot.db", "--write-out=json"]));

        await using var backup = new RunningBackup($"{_folder}/backup", "--endpoints", replica.Host.ClientUrl);
        backup.Start();
        await backup.HasAsync(revision);
        await backup.HasAsync((await voter.Kv.PutAsync(new PutRequest { Key = s_key })).Header.Revision);
        Command verified = await backup.RunAsync("verify");
        Assert.True(verified.ExitCode == 0, $"{verified}");
        Assert.True((await calls.Maintenance.StatusAsync(new StatusRequest())).IsLearner);
    }

    /// <summary>The link drops all packets, so no closed connection tells the replica of its loss.</summary>
    [Theory]
    [Interop]
    [GoReleases]
    public async Task A_replica_that_is_cut_off_from_a_Go_leader_says_so_until_it_is_back(string release)
    {
        Needs.Require(NamespaceNetwork.IsPossible, "network namespaces need root and iproute2");
        var go = GoEtcd.Of(release);
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync();
        await using TestCluster cluster =
            await MixedClusters.StartAsync(go.Minor, [await network.AddHostAsync("192.168.10.11")], [go.Etcd]);
        ClusterMember replica = await AddReplicaAsync(cluster, await network.AddHostAsync("192.168.10.12"));
        using Connection voter = new(cluster.Members[0]), calls = new(replica);
        using var http = new HttpClient(Connection.HandlerFor(replica.Host)) { BaseAddress = new Uri(replica.Host.ClientUrl) };
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = await WatchAsync(calls, fromRevision: 0);

        await network.SetLinkAsync(replica.Host, up: false);
        long missed = (await voter.Kv.PutAsync(new PutRequest { Key = s_key })).Header.Revision;
        await AssertNoLeaderAsync(watch.ResponseStream.MoveNext(CancellationToken.None));
        await AssertNoLeaderAsync(calls.Kv.RangeAsync(new RangeRequest { Key = s_key }, s_requiresLeader).ResponseAsync);
        using HttpResponseMessage health = await http.GetAsync("/health");
        Assert.Equal(HttpStatusCode.ServiceUnavailable, health.StatusCode);
        Assert.Contains("RAFT NO LEADER", await health.Content.ReadAsStringAsync());

        await network.SetLinkAsync(replica.Host, up: true);
        await cluster.HealthyAsync();
        Assert.Contains("\"health\":\"true\"", await http.GetStringAsync("/health"));
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> resumed = await WatchAsync(calls, missed);
        Assert.True(await resumed.ResponseStream.MoveNext(CancellationToken.None));
        Assert.Equal(missed, Assert.Single(resumed.ResponseStream.Current.Events).Kv.ModRevision);
    }

    private static async Task<ClusterMember> AddReplicaAsync(TestCluster cluster, Host host)
    {
        var replica = new ClusterMember("replica", host, Programs.Etcd) { ExtraArguments = { "--join-as-learner" } };
        replica.Join(cluster.Members);
        cluster.Members.Add(replica);
        await cluster.HealthyAsync();
        return replica;
    }

    private static async Task<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> WatchAsync(Connection to, long fromRevision)
    {
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = to.Watches.Watch(s_requiresLeader, Connection.Within(60));
        await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = s_key, StartRevision = fromRevision } });
        Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None));
        return watch;
    }

    private static async Task AssertNoLeaderAsync(Task call)
    {
        RpcException error = await Assert.ThrowsAsync<RpcException>(() => call);
        Assert.Equal((StatusCode.Unavailable, "etcdserver: no leader"), (error.StatusCode, error.Status.Detail));
    }
}
