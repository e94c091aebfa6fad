using System.Net;
using Grpc.Core;
using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.Tenants;
using Quorate.Server.Hosting;
using static Quorate.Server.Tests.Api.Calls;
using Permission = Quorate.Protocol.Authentication.Permission;

namespace Quorate.Server.Tests.Hosting;

/// <summary>A voter, and a member with --join-as-learner that is the only endpoint of the clients.</summary>
public sealed class ReplicaTests : IDisposable
{
    private const int SmallQuota = 1 << 20;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-replica-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task Logins_permissions_limits_and_the_audit_log_hold_at_a_replica()
    {
        string audit = Path.Combine(_directory.FullName, "audit.log");
        await using EtcdServer voter = await StartAsync();
        await using EtcdServer replica = await StartAsync(voter, ("audit-log", audit));
        using var channel = Grpc.Net.Client.GrpcChannel.ForAddress(replica.ClientUrls[0]);
        var auth = new Protocol.Auth.AuthClient(channel);
        auth.RoleAdd(new AuthRoleAddRequest { Name = "a" });
        var keys = new Permission { Key = Bytes("/a/"), RangeEnd = Bytes("/a0"), PermType = Permission.Types.Type.Readwrite };
        auth.RoleGrantPermission(new AuthRoleGrantPermissionRequest { Name = "a", Perm = keys });
        foreach (string user in (string[])["root", "a"])
        {
            auth.UserAdd(new AuthUserAddRequest { Name = user, Password = "p" });
            auth.UserGrantRole(new AuthUserGrantRoleRequest { User = user, Role = user });
        }

        var limit = new Limit { Kind = Limit.Types.Kind.Keys, Subject = Bytes("/a/"), Max = 1 };
        new Limits.LimitsClient(channel).LimitSet(new() { Limits = { limit } });
        auth.AuthEnable(new AuthEnableRequest());
        await using var client =
            new EtcdClient(Patient.Options with { Endpoints = replica.ClientUrls, User = "a", Password = "p" });

        await client.PutAsync("/a/1", "");

        Assert.Equal(EtcdErrorKind.LimitExceeded, await FailureOfAsync(() => client.PutAsync("/a/2", "")));
        Assert.Equal(EtcdErrorKind.PermissionDenied, await FailureOfAsync(() => client.GetAsync("/b")));
        Assert.Equal(EtcdErrors.UserNameEmpty.Message,
            Failure(() => new KV.KVClient(channel).Put(new() { Key = Bytes("/a/1") })).Text);
        await replica.StopAsync();
        Assert.Contains(File.ReadLines(audit), line => line.Contains("/a/1") && line.Contains("\"user\":\"a\""));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Only_the_quota_of_the_voters_limits_the_writes_at_a_replica(bool isVoterSmall)
    {
        (string, string)[] small = [("quota-backend-bytes", $"{SmallQuota}")];
        await using EtcdServer voter = await StartAsync(cluster: null, isVoterSmall ? small : []);
        await using EtcdServer replica = await StartAsync(voter, small);
        await using EtcdClient client = Patient.Client(replica.ClientUrls[0]);

        await client.PutAsync("large", new string('v', SmallQuota));

        // Either member may apply the alarm first.
        await Eventually.HoldsAsync(() => !isVoterSmall || (replica.Member.Alarms.Count > 0 && voter.Member.Alarms.Count > 0));
        Assert.Equal(isVoterSmall ? EtcdErrorKind.NoSpace : null, await FailureOfAsync(() => client.PutAsync("small", "")));
        Assert.Equal(isVoterSmall ? [voter.Member.Id] : [], voter.Member.Alarms.Select(alarm => alarm.MemberID));
    }

    [Fact]
    public async Task A_replica_is_known_as_a_learner_and_fails_its_checks_without_a_leader()
    {
        await using EtcdServer voter = await StartAsync();
        await using EtcdServer replica = await StartAsync(voter);
        using var http = new HttpClient { BaseAddress = new Uri(replica.ClientUrls[0]) };
        using var channel = Grpc.Net.Client.GrpcChannel.ForAddress(replica.ClientUrls[0]);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch =
            new Watch.WatchClient(channel).Watch(With("hasleader", "true"), DateTime.UtcNow.AddMinutes(1));
        await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = Bytes("a") } });
        Assert.True(await watch.ResponseStream.MoveNext());
        Assert.True(new Maintenance.MaintenanceClient(channel).Status(new StatusRequest()).IsLearner);
        Assert.Contains("etcd_server_is_learner 1", await http.GetStringAsync("/metrics"));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, (await http.GetAsync("/readyz")).StatusCode);
        Assert.Equal("ok\n", await http.GetStringAsync("/readyz?exclude=non_learner"));

        await voter.StopAsync();

        Assert.Equal((14, "etcdserver: no leader"), await FailureAsync(watch.ResponseStream.MoveNext));
        Assert.Contains("RAFT NO LEADER", await (await http.GetAsync("/health")).Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task A_replica_gives_a_snapshot_only_while_it_can_confirm_that_it_is_current()
    {
        await using EtcdServer voter = await StartAsync();
        await using EtcdServer replica = await StartAsync(voter);
        await using EtcdClient client = Patient.Client(replica.ClientUrls[0]);
        Assert.NotEqual(0, await client.SaveSnapshotAsync(Stream.Null));

        await voter.StopAsync();

        EtcdException refusal = await Assert.ThrowsAsync<EtcdException>(() => client.SaveSnapshotAsync(Stream.Null));
        Assert.Equal(StatusCode.FailedPrecondition, refusal.Code);
        Assert.Contains("`etcdutl recover`", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_voter_without_a_quorum_still_gives_its_snapshot()
    {
        await using EtcdServer voter = await StartAsync();
        await using EtcdClient client = Patient.Client(voter.ClientUrls[0]);
        await client.AddMemberAsync("http://127.0.0.1:1");

        Assert.NotEqual(0, await client.SaveSnapshotAsync(Stream.Null));
    }

    private static async Task<EtcdErrorKind?> FailureOfAsync(Func<Task> call) =>
        await Record.ExceptionAsync(call) is { } error ? Assert.IsType<EtcdException>(error).Kind : null;

    /// <summary>Starts a replica of this cluster, or else a voter.</summary>
    private Task<EtcdServer> StartAsync(EtcdServer? cluster = null, params (string Name, string Value)[] flags)
    {
        string name = cluster is null ? "voter" : "replica";
        var options = new EtcdServerOptions
        {
            Name = name,
            DataDirectory = Path.Combine(_directory.FullName, name),
            ListenClientUrls = ["http://127.0.0.1:0"],
            ListenPeerUrls = ["http://127.0.0.1:0"],
            Join = cluster is null ? null : [.. cluster.ClientUrls],
            JoinsAsLearner = cluster is not null,
            Flags = { ["unsafe-no-fsync"] = "true", ["bcrypt-cost"] = "4" },
        };
        Array.ForEach(flags, flag => options.Flags[flag.Name] = flag.Value);
        return EtcdServer.StartAsync(options);
    }
}
