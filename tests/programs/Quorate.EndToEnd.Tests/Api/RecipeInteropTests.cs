using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Locks;

namespace Quorate.EndToEnd.Tests.Api;

/// <summary>
/// The lock and election services use the same keys as the Go client's recipes, which etcdctl uses, so a service client and
/// etcdctl exclude each other (spec 03 §7).
/// </summary>
public sealed class RecipeInteropTests
{
    [Fact]
    public async Task Etcdctl_lock_waits_for_its_child_command_however_many_signals_it_receives()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);

        // The script sends SIGTERM to its parent, "etcdctl lock", three times. After each signal it runs "etcdctl get", which
        // gives the parent time to handle the signal. The script ignores the SIGTERM that is passed on to them.
        string[] ctl = ["--endpoints", cluster.Members[0].Host.ClientUrl];
        string script =
            $"trap '' TERM; for i in 1 2 3; do kill $PPID; '{Programs.Etcdctl}' {string.Join(' ', ctl)} get x; done; exit 7";
        await using RunningProgram holder =
            RunningProgram.Start(Programs.Etcdctl, [.. ctl, "lock", "door", "--", "sh", "-c", script]);
        Assert.Equal(7, await holder.ExitAsync());
    }

    [Theory]
    [GoReleases(From = "3.5")]
    public async Task The_gRPC_Lock_service_and_etcdctl_lock_cannot_hold_the_same_lock_at_the_same_time(string release)
    {
        string go = GoEtcd.Of(release).Etcdctl;
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        string url = cluster.Members[0].Host.ClientUrl;
        using GrpcChannel channel = GrpcChannel.ForAddress(url);
        var locks = new Protocol.Locks.Lock.LockClient(channel);
        var name = ByteString.CopyFromUtf8("deploy");
        ByteString key = (await locks.LockAsync(new LockRequest { Name = name })).Key;

        await using RunningProgram other = RunningProgram.Start(go, ["--endpoints", url, "lock", "deploy"]);
        using var calls = new Connection(cluster.Members[0]);
        await WaitersAsync(calls, "deploy/", 2);
        Assert.Equal("", other.Output);
        await locks.UnlockAsync(new UnlockRequest { Key = key });
        await Eventually.HoldsAsync(() => Task.FromResult(other.Output.StartsWith("deploy/", StringComparison.Ordinal)),
            () => $"etcdctl did not get the lock: {other.Output}");

        AsyncUnaryCall<LockResponse> waiting = locks.LockAsync(new LockRequest { Name = name });
        await WaitersAsync(calls, "deploy/", 2);
        Assert.False(waiting.ResponseAsync.IsCompleted);
        other.Signal(2);
        Assert.StartsWith("deploy/", (await waiting).Key.ToStringUtf8(), StringComparison.Ordinal);
    }

    [Theory]
    [GoReleases(From = "3.5")]
    public async Task The_election_service_and_the_etcdctl_elect_command_agree_on_the_leader(string release)
    {
        string go = GoEtcd.Of(release).Etcdctl;
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        string url = cluster.Members[0].Host.ClientUrl;
        using GrpcChannel channel = GrpcChannel.ForAddress(url);
        var elections = new Election.ElectionClient(channel);
        var post = ByteString.CopyFromUtf8("post");
        LeaderKey first = (await elections.CampaignAsync(
            new CampaignRequest { Name = post, Value = ByteString.CopyFromUtf8("service") })).Leader;
        await using RunningProgram other = RunningProgram.Start(go, ["--endpoints", url, "elect", "post", "etcdctl"]);
        using var calls = new Connection(cluster.Members[0]);
        await WaitersAsync(calls, "post/", 2);
        Assert.Equal("service", await LeaderAsync(elections, post));
        await elections.ResignAsync(new ResignRequest { Leader = first });
        await Eventually.HoldsAsync(() => Task.FromResult(other.Output.Contains("etcdctl", StringComparison.Ordinal)),
            () => $"etcdctl was not elected: {other.Output}");
        Assert.Equal("etcdctl", await LeaderAsync(elections, post));
    }

    private static async Task<string> LeaderAsync(Election.ElectionClient elections, ByteString post) =>
        (await elections.LeaderAsync(new LeaderRequest { Name = post })).Kv.Value.ToStringUtf8();

    /// <summary>Waits until the prefix has the given number of keys: one for the owner and one for each waiter.</summary>
    private static Task WaitersAsync(Connection calls, string prefix, int count) => Eventually.HoldsAsync(async () =>
        {
            var range = new RangeRequest
            {
                Key = ByteString.CopyFromUtf8(prefix),
                RangeEnd = ByteString.CopyFromUtf8(prefix.Replace('/', '0')),
                CountOnly = true,
            };
            return (await calls.Kv.RangeAsync(range)).Count == count;
        },
        () => $"there are not {count} keys under {prefix}");
}
