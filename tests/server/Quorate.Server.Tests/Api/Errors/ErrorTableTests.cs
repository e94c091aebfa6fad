using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;
using Quorate.Protocol.Locks;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;
using Quorate.Server.Tests.Api.Http2;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api.Errors;

/// <summary>Provokes each error listed in <see cref="ErrorRows"/> that can occur in a single-member cluster.</summary>
public sealed class ErrorTableTests
{
    private readonly HashSet<string> _produced = [];

    [Fact]
    public async Task Invalid_KV_and_lease_requests_return_etcds_errors()
    {
        await using TestServer server = await TestServer.StartAsync();
        var leases = new Lease.LeaseClient(server.Channel);
        server.Keys.Put(new PutRequest { Key = Bytes("a"), Value = Bytes("1") });
        leases.LeaseGrant(new LeaseGrantRequest { ID = 7, TTL = 60 });
        KV.KVClient keys = server.Keys;
        Check(
            (3, "etcdserver: key is not provided", () => keys.Range(new RangeRequest())),
            (3, "etcdserver: key is not provided", () => keys.Txn(Txn(new Compare()))),
            (3, "etcdserver: key not found", () => keys.Put(new PutRequest { Key = Bytes("b"), IgnoreLease = true })),
            (3, "etcdserver: key not found", () => keys.Txn(Txn(new RequestOp()))),
            (3, "etcdserver: value is provided", () =>
                keys.Put(new PutRequest { Key = Bytes("a"), Value = Bytes("1"), IgnoreValue = true })),
            (3, "etcdserver: lease is provided", () =>
                keys.Put(new PutRequest { Key = Bytes("a"), Lease = 7, IgnoreLease = true })),
            (3, "etcdserver: too many operations in txn request", () => keys.Txn(Txn([.. Enumerable.Range(0, 129).Select(Put)]))),
            (3, "etcdserver: duplicate key given in txn request", () => keys.Txn(Txn(Put(1), Put(1)))),
            (3, "etcdserver: invalid sort option", () =>
                keys.Range(new RangeRequest { Key = Bytes("a"), SortTarget = (RangeRequest.Types.SortTarget)9 })),
            (11, "etcdserver: mvcc: required revision is a future revision", () =>
                keys.Range(new RangeRequest { Key = Bytes("a"), Revision = 9 })),
            (11, "etcdserver: mvcc: required revision is a future revision", () =>
                keys.Compact(new CompactionRequest { Revision = 9 })),
            (5, "etcdserver: requested lease not found", () => keys.Put(new PutRequest { Key = Bytes("a"), Lease = 8 })),
            (5, "etcdserver: requested lease not found", () => leases.LeaseRevoke(new LeaseRevokeRequest { ID = 8 })),
            (9, "etcdserver: lease already exists", () => leases.LeaseGrant(new LeaseGrantRequest { ID = 7, TTL = 60 })),
            (11, "etcdserver: too large lease TTL", () => leases.LeaseGrant(new LeaseGrantRequest { TTL = 9_000_000_001 })),
            (3, "etcdserver: request is too large", () =>
                keys.Put(new PutRequest { Key = Bytes("a"), Value = ByteString.CopyFrom(new byte[1_572_864]) })));
        keys.Compact(new CompactionRequest { Revision = 2 });
        Check((11, "etcdserver: mvcc: required revision has been compacted", () =>
            keys.Compact(new CompactionRequest { Revision = 2 })),
            (11, "etcdserver: mvcc: required revision has been compacted", () =>
                keys.Range(new RangeRequest { Key = Bytes("a"), Revision = 1 })));
        ErrorRows.Check(_produced);
    }

    [Fact]
    public async Task Invalid_cluster_and_maintenance_requests_return_etcds_errors()
    {
        await using TestServer server = await TestServer.StartAsync();
        var cluster = new Cluster.ClusterClient(server.Channel);
        var maintenance = new Maintenance.MaintenanceClient(server.Channel);
        ulong id = server.Member.Id;
        Check(
            (3, "etcdserver: given member URLs are invalid", () =>
                cluster.MemberAdd(new MemberAddRequest { PeerURLs = { "http://h" } })),
            (9, "etcdserver: Peer URLs already exists", () =>
                cluster.MemberAdd(new MemberAddRequest { PeerURLs = { "http://127.0.0.1:1" } })),
            (5, "etcdserver: member not found", () => cluster.MemberRemove(new MemberRemoveRequest { ID = 5 })),
            (5, "etcdserver: member not found", () => cluster.MemberPromote(new MemberPromoteRequest { ID = 5 })),
            (5, "etcdserver: member not found", () => cluster.MemberUpdate(new MemberUpdateRequest { ID = 5 })),
            (9, "etcdserver: can only promote a learner member", () =>
                cluster.MemberPromote(new MemberPromoteRequest { ID = id })),
            (2, "etcdserver: re-configuration failed due to not enough started members", () =>
                cluster.MemberRemove(new MemberRemoveRequest { ID = id })),
            (9, "etcdserver: bad leader transferee", () => maintenance.MoveLeader(new MoveLeaderRequest { TargetID = 5 })),
            (3, "etcdserver: wrong downgrade target version format", () => maintenance.Downgrade(new DowngradeRequest())),
            (3, "etcdserver: invalid downgrade target version", () =>
                maintenance.Downgrade(new DowngradeRequest { Version = "3.5.0" })),
            (2, "etcdserver: unknown method", () =>
                maintenance.Downgrade(new DowngradeRequest { Action = (DowngradeRequest.Types.DowngradeAction)7 })));
        ulong learner = cluster.MemberAdd(new MemberAddRequest
        {
            PeerURLs = { "http://127.0.0.1:3" },
            IsLearner = true
        }).Member.ID;
        Check(
            (9, "etcdserver: too many learner members in cluster", () =>
                cluster.MemberAdd(new MemberAddRequest { PeerURLs = { "http://127.0.0.1:4" }, IsLearner = true })),
            (9, "etcdserver: can only promote a learner member which is in sync with leader", () =>
                cluster.MemberPromote(new MemberPromoteRequest { ID = learner })),
            (9, "etcdserver: bad leader transferee", () => maintenance.MoveLeader(new MoveLeaderRequest { TargetID = learner })));
        string metrics = server.Metrics.ToString();
        Assert.Contains("etcd_server_learner_promote_failures{Reason=\"etcdserver: can only promote a learner member\"} 1",
            metrics);

        Alarm(AlarmType.Nospace);
        Check((8, "etcdserver: mvcc: database space exceeded", () => server.Keys.Put(new PutRequest { Key = Bytes("a") })));
        Alarm(AlarmType.Corrupt);
        Check((15, "etcdserver: corrupt cluster", () => server.Keys.Put(new PutRequest { Key = Bytes("a") })),
            (15, "etcdserver: corrupt cluster", () => server.Keys.Compact(new CompactionRequest { Revision = 1 })));
        ErrorRows.Check(_produced);

        void Alarm(AlarmType type) => maintenance.Alarm(
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = type, MemberID = 7 });
    }

    [Fact]
    public async Task Invalid_user_and_role_requests_return_etcds_errors()
    {
        await using TestServer server = await TestServer.StartAsync();
        var auth = new Protocol.Auth.AuthClient(server.Channel);
        auth.RoleAdd(new AuthRoleAddRequest { Name = "r" });
        Check((9, "etcdserver: root user does not exist", () => auth.AuthEnable(new AuthEnableRequest())));
        auth.UserAdd(new AuthUserAddRequest { Name = "root", Password = "p" });
        Check((9, "etcdserver: root user does not have root role", () => auth.AuthEnable(new AuthEnableRequest())));
        auth.UserAdd(new AuthUserAddRequest { Name = "u", Password = "p" });
        auth.UserAdd(new AuthUserAddRequest { Name = "none", Options = new UserAddOptions { NoPassword = true } });
        auth.UserGrantRole(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        Check(
            (9, "etcdserver: authentication is not enabled", () => auth.Authenticate(new AuthenticateRequest { Name = "root" })),
            (9, "etcdserver: user name already exists", () => auth.UserAdd(new AuthUserAddRequest { Name = "root" })),
            (3, "etcdserver: user name is empty", () => auth.UserAdd(new AuthUserAddRequest())),
            (9, "etcdserver: user name not found", () => auth.UserGet(new AuthUserGetRequest { Name = "nobody" })),
            (9, "etcdserver: role name already exists", () => auth.RoleAdd(new AuthRoleAddRequest { Name = "r" })),
            (9, "etcdserver: role name not found", () => auth.RoleGet(new AuthRoleGetRequest { Role = "s" })),
            (3, "etcdserver: role name is empty", () => auth.RoleAdd(new AuthRoleAddRequest())),
            (3, "etcdserver: permission not given", () =>
                auth.RoleGrantPermission(new AuthRoleGrantPermissionRequest { Name = "r" })),
            (3, "etcdserver: invalid auth management", () => auth.RoleGrantPermission(
                new AuthRoleGrantPermissionRequest
                {
                    Name = "r",
                    Perm = new Permission { Key = Bytes("b"), RangeEnd = Bytes("a") }
                })),
            (9, "etcdserver: role is not granted to the user", () =>
                auth.UserRevokeRole(new AuthUserRevokeRoleRequest { Name = "root", Role = "r" })),
            (9, "etcdserver: permission is not granted to the role", () =>
                auth.RoleRevokePermission(new AuthRoleRevokePermissionRequest { Role = "r", Key = Bytes("a") })),
            (2, "bcrypt: password length exceeds 72 bytes", () =>
                auth.UserAdd(new AuthUserAddRequest { Name = "long", Password = new string('x', 73) })));

        auth.AuthEnable(new AuthEnableRequest());
        string token = auth.Authenticate(new AuthenticateRequest { Name = "root", Password = "p" }).Token;
        string user = auth.Authenticate(new AuthenticateRequest { Name = "u", Password = "p" }).Token;
        Check(
            (7, "etcdserver: permission denied", () => server.Keys.Put(new PutRequest { Key = Bytes("a") }, With("token", user))),
            (3, "etcdserver: authentication failed, invalid user ID or password", () =>
                auth.Authenticate(new AuthenticateRequest { Name = "root", Password = "q" })),
            (2, "auth: authentication failed, password was given for no password user", () =>
                auth.Authenticate(new AuthenticateRequest { Name = "none", Password = "p" })),
            (16, "etcdserver: invalid auth token", () =>
                server.Keys.Put(new PutRequest { Key = Bytes("a") }, With("token", "x.1"))),
            (3, "etcdserver: user name is empty", () => server.Keys.Put(new PutRequest { Key = Bytes("a") })),
            (3, "etcdserver: invalid auth management", () =>
                auth.UserDelete(new AuthUserDeleteRequest { Name = "root" }, With("token", token))));
        ErrorRows.Check(_produced);
    }

    /// <summary>Covers a JWT issued before a role was added, and a login on a server that has no key to sign JWTs.</summary>
    [Fact]
    [NotUnderWine]
    public async Task JWT_authentication_failures_return_etcds_errors()
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("quorate-tokens-");
        using var pair = RSA.Create(2048);
        string secret = Path.Combine(directory.FullName, "secret"), publicKey = Path.Combine(directory.FullName, "public.pem");
        await File.WriteAllTextAsync(secret, new string('x', 32));
        await File.WriteAllTextAsync(publicKey, pair.ExportSubjectPublicKeyInfoPem());
        await using (TestServer signs = await StartAsync($"jwt,sign-method=HS256,priv-key={secret}"))
        {
            var auth = new Protocol.Auth.AuthClient(signs.Channel);
            string token = auth.Authenticate(new AuthenticateRequest { Name = "root", Password = "p" }).Token;
            auth.RoleAdd(new AuthRoleAddRequest { Name = "r" }, With("token", token));
            Check((3, "etcdserver: revision of auth store is old", () =>
                signs.Keys.Range(new RangeRequest { Key = Bytes("a") }, With("token", token))));
        }

        await using TestServer verifies = await StartAsync($"jwt,sign-method=RS256,pub-key={publicKey}");
        Check((2, "auth: token signing attempted with verify-only key", () =>
            new Protocol.Auth.AuthClient(verifies.Channel).Authenticate(
                new AuthenticateRequest { Name = "root", Password = "p" })));
        directory.Delete(recursive: true);
        ErrorRows.Check(_produced);

        static async Task<TestServer> StartAsync(string tokens)
        {
            TestServer server = await TestServer.StartAsync(options => options with { AuthToken = tokens });
            var auth = new Protocol.Auth.AuthClient(server.Channel);
            auth.UserAdd(new AuthUserAddRequest { Name = "root", Password = "p" });
            auth.UserGrantRole(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
            auth.AuthEnable(new AuthEnableRequest());
            return server;
        }
    }

    /// <summary>Covers Cancel while no downgrade is running, and Validate during a downgrade.</summary>
    [Fact]
    public async Task Downgrade_requests_in_the_wrong_state_return_etcds_errors()
    {
        await using TestServer old = await TestServer.StartAsync(options => options with { CompatVersion = new Version(3, 5) });
        Check((9, "etcdserver: no inflight downgrade job", () =>
            Downgrade(old, DowngradeRequest.Types.DowngradeAction.Cancel, "")));

        // Enabling the downgrade lowers the cluster version from 3.7 to 3.6 in the background. The target version that Validate
        // accepts is therefore 3.6 or 3.5, depending on timing, so try both.
        await using TestServer server = await TestServer.StartAsync();
        Downgrade(server, DowngradeRequest.Types.DowngradeAction.Enable, "3.6");
        string[] outcomes = [.. ((string[])["3.6", "3.5"]).Select(version =>
            Outcome(() => Downgrade(server, DowngradeRequest.Types.DowngradeAction.Validate, version)).Text)];
        Assert.Contains("etcdserver: cluster has a downgrade job in progress", outcomes);
        _produced.UnionWith(outcomes);
        ErrorRows.Check(_produced);

        static void Downgrade(TestServer server, DowngradeRequest.Types.DowngradeAction action, string version) =>
            new Maintenance.MaintenanceClient(server.Channel)
                .Downgrade(new DowngradeRequest { Action = action, Version = version });
    }

    [Fact]
    public async Task The_server_rejects_a_request_whose_client_api_version_header_is_not_UTF8()
    {
        await using TestServer server = await TestServer.StartAsync();
        using var client = new FrameClient(server.Connect());
        client.Call(1, "/etcdserverpb.KV/Range", new RangeRequest { Key = Bytes("a") }, ("client-api-version", "3.\u00ff"));
        const string Text = "etcdserver: invalid client api version";
        Assert.Contains($"grpc-status: 3, grpc-message: {Text}", client.ReadToFields().Fields);
        ErrorRows.Check([Text]);
    }

    /// <summary>
    /// The client never receives the "watch canceled" error, because it has cancelled the call. Only metrics and logs show it.
    /// </summary>
    [Fact]
    public async Task The_Watch_RPC_ends_with_the_watch_canceled_error_when_the_client_cancels_the_call()
    {
        await using TestServer server = await TestServer.StartAsync();
        using var canceled = new CancellationTokenSource();
        using GatewayCallContext call = Calls.Context(canceled.Token);
        var service = new WatchService(new ServiceContext(server.Member, new ApiOptions()));
        Task watch = service.Watch(new IdleRequestStream(), null!, call);
        await canceled.CancelAsync();
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => watch);
        Assert.Equal((StatusCode.Cancelled, "etcdserver: watch canceled"), (error.Code, error.Message));
        ErrorRows.Check([error.Message]);
    }

    [Fact]
    public async Task The_server_rejects_a_put_that_exceeds_the_maximum_gRPC_message_size()
    {
        await using TestServer server = await TestServer.StartAsync();
        (int code, string text) =
            Outcome(() => server.Keys.Put(new PutRequest { Key = Bytes("a"), Value = ByteString.CopyFrom(new byte[3 << 20]) }));
        Assert.Equal((8, EtcdErrorKind.MessageIsTooLarge), (code, EtcdErrors.KindOf(text)));
        ErrorRows.Check([text.Split(" (")[0]]);
    }

    [Fact]
    public async Task A_lock_request_fails_if_its_lease_is_revoked_while_it_waits()
    {
        await using TestServer server = await TestServer.StartAsync();
        var leases = new Lease.LeaseClient(server.Channel);
        var locks = new Protocol.Locks.Lock.LockClient(server.Channel);
        leases.LeaseGrant(new LeaseGrantRequest { ID = 1, TTL = 1000 });
        leases.LeaseGrant(new LeaseGrantRequest { ID = 2, TTL = 1000 });
        locks.Lock(new LockRequest { Name = Bytes("lock"), Lease = 1 });
        using AsyncUnaryCall<LockResponse> waiter = locks.LockAsync(new LockRequest { Name = Bytes("lock"), Lease = 2 });
        await Eventually.HoldsAsync(() => server.Keys.Range(new RangeRequest { Key = Bytes("lock/2") }).Count > 0);
        leases.LeaseRevoke(new LeaseRevokeRequest { ID = 2 });
        leases.LeaseRevoke(new LeaseRevokeRequest { ID = 1 });
        RpcException error = await Assert.ThrowsAsync<RpcException>(() => waiter.ResponseAsync);
        Assert.Equal(StatusCode.Unknown, error.StatusCode);
        ErrorRows.Check([error.Status.Detail]);
    }

    /// <summary>Makes each call, and expects it to fail with the status code and error text that are listed with it.</summary>
    private void Check(params (int Code, string Text, Action Call)[] rows)
    {
        Assert.Equal(rows.Select(row => (row.Code, row.Text)), rows.Select(row => Outcome(row.Call)));
        _produced.UnionWith(rows.Select(row => row.Text));
    }

    private static (int Code, string Text) Outcome(Action call)
    {
        try
        {
            call();
            return (0, "");
        }
        catch (RpcException error)
        {
            return ((int)error.StatusCode, error.Status.Detail);
        }
    }

    private static RequestOp Put(int number) => new() { RequestPut = new PutRequest { Key = Bytes($"{number}") } };

    private static TxnRequest Txn(params RequestOp[] operations)
    {
        var txn = new TxnRequest();
        txn.Success.AddRange(operations);
        return txn;
    }

    private static TxnRequest Txn(Compare compare)
    {
        var txn = new TxnRequest();
        txn.Compare.Add(compare);
        return txn;
    }

    /// <summary>A request stream on which the client never sends anything.</summary>
    private sealed class IdleRequestStream : IAsyncStreamReader<WatchRequest>
    {
        public WatchRequest Current => throw new InvalidOperationException("there is none");

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            await Task.Delay(Timeout.Infinite, cancellationToken);
            return false;
        }
    }
}
