using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Diagnostics.Logging;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Protocol.Observing;
using Quorate.Server.Api.Calls;
using Quorate.Server.Recording;
using Quorate.Server.Tests.Api;
using static Quorate.Server.Tests.Api.Calls;
using CallsClient = Quorate.Protocol.Observing.Calls.CallsClient;
using Kind = Quorate.Protocol.Observing.CallRecord.Types.Kind;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Server.Tests.Recording;

public sealed class CallRecordTests : IAsyncLifetime
{
    private TestServer _server = null!;

    private CallsClient Client => new(_server.Channel);

    public async ValueTask InitializeAsync() =>
        _server = await TestServer.StartAsync(api: new ApiOptions { LogsCalls = true, SlowCall = TimeSpan.MaxValue });

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Theory]
    [InlineData("/v3/kv/deleterange", """{"key":"L2Ev","range_end":"L2Ew","prev_kv":true}""", "DeleteRange")]
    [InlineData("/v3/lease/revoke", """{"ID":7}""", "LeaseRevoke")]
    [InlineData("/v3/lock/unlock", """{"key":"L2Evaw=="}""", "Unlock")]
    [InlineData("/v3/kv/txn", """
        {"compare":[{"key":"L2Evaw==","version":9}],"success":[{"request_delete_range":{"key":"L2I="}}],
        "failure":[{"request_txn":{"success":[{"request_delete_range":{"key":"L2Evaw==","prev_kv":true}}]}}]}
        """, "Txn")]
    public async Task Each_way_to_delete_a_key_is_found_by_that_key_and_logged(string path, string json, string method)
    {
        await new Lease.LeaseClient(_server.Channel).LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 600 });
        await _server.Keys.PutAsync(new PutRequest { Key = Bytes("/a/k"), Lease = 7 });
        (await _server.Http.PostAsync(path, new StringContent(json))).EnsureSuccessStatusCode();
        CallRecord record = WaitFor(new CallListRequest { Key = Bytes("/a/k"), Kinds = { Kind.Delete } }, 1).Single();
        Assert.Equal((method, 3, "OK", 1), (record.Method, record.Revision, record.Outcome, record.Keys.Single().Deleted));
        Assert.Empty(Client.CallList(new CallListRequest { Key = Bytes("/b") }).Records);
        WaitUntil(() =>
        {
            lock (_server.Lines)
            {
                return _server.Lines.Any(line => line.Message == "request stats"
                    && line.Fields.Any(each => $"{each.Value}".EndsWith($"/{method}", StringComparison.Ordinal)));
            }
        });
    }

    [Fact]
    public async Task The_writes_of_a_locks_key_are_those_of_its_holder_and_not_of_those_who_read_it()
    {
        await new Lease.LeaseClient(_server.Channel).LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 600 });
        await new Protocol.Locks.Lock.LockClient(_server.Channel).LockAsync(new() { Name = Bytes("job"), Lease = 7 });
        RequestOp own = new() { RequestPut = new() { Key = Bytes("job/8") } };
        RequestOp holder = new() { RequestRange = new() { Key = Bytes("job/"), RangeEnd = Bytes("job0") } };
        await _server.Keys.TxnAsync(new TxnRequest { Success = { own, holder } });
        WaitFor(new CallListRequest { Key = Bytes("job/7") }, 2);
        var changes = new CallListRequest { Key = Bytes("job/7"), Kinds = { Kind.Write, Kind.Delete } };
        Assert.Equal("Lock", Client.CallList(changes).Records.Single().Method);
    }

    [Fact]
    public async Task The_last_key_of_a_large_expired_lease_is_found()
    {
        var clock = new Microsoft.Extensions.Time.Testing.FakeTimeProvider();
        await _server.DisposeAsync();
        _server = await TestServer.StartAsync(options => options with { LeaseTime = clock });
        await new Lease.LeaseClient(_server.Channel).LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 600 });
        await Task.WhenAll(Enumerable.Range(100, 300).Select(number =>
            _server.Keys.PutAsync(new PutRequest { Key = Bytes($"k{number}"), Lease = 7 }).ResponseAsync));
        clock.Advance(TimeSpan.FromHours(1));
        CallRecord record = WaitFor(new CallListRequest { Key = Bytes("k399"), Kinds = { Kind.Delete } }, 1).Single();
        Assert.Equal(("LeaseExpire", "lease 0000000000000007", 302, 299),
            (record.Method, record.Subject, record.Revision, record.OmittedKeys));
    }

    [Fact]
    public async Task Records_name_their_user_have_no_secrets_and_only_root_sees_those_of_others()
    {
        var auth = new Protocol.Auth.AuthClient(_server.Channel);
        auth.UserAdd(new AuthUserAddRequest { Name = "root", Password = "secret" });
        auth.UserAdd(new AuthUserAddRequest { Name = "app", Password = "secret" });
        auth.UserGrantRole(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        auth.AuthEnable(new AuthEnableRequest());
        Metadata root = LogIn("root"), app = LogIn("app");
        Assert.Throws<RpcException>(() => LogIn("secret"));
        await _server.Keys.PutAsync(new PutRequest { Key = Bytes("/k"), Value = Bytes("secret") }, root);
        Assert.Throws<RpcException>(() => _server.Keys.Range(new RangeRequest { Key = Bytes("/k") }, app));
        await _server.Http.PostAsync("/v3/kv/put", new StringContent("""{"key":"eA==","value":"secret!"}"""));

        IReadOnlyList<CallRecord> all = WaitFor(new CallListRequest(), 8, root);
        Assert.Contains(all, each => each is { User: "root", Method: "Put", Revision: 2 });
        Assert.Contains(all, each => each is { Subject: "user root, role root", Kinds: [Kind.Admin] });
        Assert.All(all, each => Assert.DoesNotMatch($"secret|{root[0].Value}", each.ToByteString().ToStringUtf8()));
        CallRecord own = Client.CallList(new CallListRequest(), app).Records.Single();
        Assert.Equal(("app", "Range", "PermissionDenied"), (own.User, own.Method, own.Outcome));
        Assert.Empty(Client.CallList(new CallListRequest { User = "root" }, app).Records);
        WaitUntil(() => Client.CallLoad(new CallLoadRequest(), app) is { Callers: [{ User: "app" }], Prefixes: [] });
        WaitUntil(() => Client.CallLoad(new CallLoadRequest(), app).Callers[0].Methods.Any(use => use.Method == "Authenticate"));
        Assert.Equal(["app", "root"], WaitFor(new() { Kinds = { Kind.Login } }, 2, root).Select(each => each.User).Order());
        Assert.Equal(2, Client.CallList(new CallListRequest { Key = Bytes("/k") }, root).ModRevision);
        Assert.False(Client.CallList(new CallListRequest { Key = Bytes("/k") }, app).HasModRevision);
        Assert.Throws<RpcException>(() => Client.CallList(new CallListRequest()));
        Assert.Throws<RpcException>(() => Client.CallLoad(new CallLoadRequest()));

        Metadata LogIn(string user) =>
            [new("token", auth.Authenticate(new AuthenticateRequest { Name = user, Password = "secret" }).Token)];
    }

    [Fact]
    public async Task The_load_of_a_prefix_includes_reads_in_transactions_and_watchers_with_their_events()
    {
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = new Watch.WatchClient(_server.Channel).Watch();
        await watch.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("/a/"), RangeEnd = Bytes("/a0") } });
        await watch.ResponseStream.MoveNext();
        await _server.Keys.PutAsync(new PutRequest { Key = Bytes("/a/k"), Value = ByteString.CopyFrom(new byte[10_000]) });
        await watch.ResponseStream.MoveNext();
        await _server.Keys.TxnAsync(new TxnRequest { Success = { Read("/b/k"), Read("/a/k") } });
        WaitUntil(() => LoadOf("/a/") is { Calls: 2, Writes: 1, Watchers: 1, ResponseBytes: > 20_000 and < 20_200 });
        Assert.Equal((1, 0), (LoadOf("/b/")!.Calls, LoadOf("/b/")!.ResponseBytes));

        static RequestOp Read(string key) => new() { RequestRange = new RangeRequest { Key = Bytes(key) } };

        Load? LoadOf(string prefix) =>
            Client.CallLoad(new CallLoadRequest()).Prefixes.FirstOrDefault(each => each.Prefix == Bytes(prefix))?.Load;
    }

    [Fact]
    public void Heartbeats_displace_only_themselves_and_the_latest_stay_single()
    {
        Put("/app/db", 1);
        for (int revision = 2; revision < 50_002; revision++)
        {
            Put($"/heartbeats/{revision % 500}", revision);
        }

        CallListResponse app = Client.CallList(new CallListRequest { Key = Bytes("/app/"), RangeEnd = Bytes("/app0") });
        Assert.Equal((1, 0), (app.Records.Single().Revision, app.Horizons.Count));
        CallRecord[] beats = [.. Client.CallList(new() { Key = Bytes("/heartbeats/1") }).Records];
        Assert.Equal(100, beats.Sum(each => each.Repeats + 1));
        Assert.Equal([(49_501, 0), (50_001, 0)], beats[^2..].Select(each => (each.Revision, each.Repeats)));
        CallListResponse all = Client.CallList(new() { Key = Bytes("/"), RangeEnd = Bytes("0"), Limit = 501 });
        Assert.Equal((1, 50_001, false), (all.Records[0].Revision, all.Records.Sum(each => each.Repeats + 1), all.More));

        // Each call has a connection of its own.
        void Put(string key, int revision) => _server.Context.Calls.Keep(new FinishedCall(
            new Caller("app", new IPEndPoint(1, revision)), "Put",
            AccessedKeyExtractor.Of(new PutRequest { Key = Bytes(key) }, null))
        {
            Kinds = CallKinds.Write,
            Revision = revision,
        });
    }

    [Fact]
    public void A_failed_compare_and_swap_counts_as_a_write_and_a_conflict()
    {
        var read = new RequestOp { RequestRange = new RangeRequest { Key = Bytes("k") } };
        var put = new RequestOp { RequestPut = new PutRequest { Key = Bytes("k") } };
        var isNew = new Compare { Key = Bytes("k"), Version = 0 };
        _server.Keys.Txn(new TxnRequest { Compare = { isNew }, Success = { put } });
        _server.Keys.Txn(new TxnRequest { Compare = { isNew }, Success = { put } });
        _server.Keys.Txn(new TxnRequest { Compare = { isNew }, Success = { put }, Failure = { read } });
        _server.Keys.Txn(new TxnRequest { Compare = { isNew }, Success = { read } });
        _server.Keys.Txn(new TxnRequest { Success = { read }, Failure = { put } });
        WaitUntil(() => Client.CallLoad(new()).Prefixes is [{ Load.Calls: 5 }]);
        CallLoadResponse report = Client.CallLoad(new());
        Assert.All([report.Total, report.Prefixes[0].Load],
            load => Assert.Equal((4, 2, 0), (load.Writes, load.Conflicts, load.Errors)));
    }

    [Fact]
    public void A_flood_of_long_keys_displaces_no_deletion_and_the_response_says_what_is_gone()
    {
        ByteString key = Bytes(new string('k', 100_000));
        Keep(CallKinds.Delete);
        for (int number = 0; number < 3000; number++)
        {
            Keep(number % 2 == 0 ? CallKinds.Write : CallKinds.Failed, $"{number}");
        }

        CallListResponse all = Client.CallList(new CallListRequest { Key = key, Limit = 10_000 });
        Assert.Equal([Kind.Delete], all.Records[0].Kinds);
        Assert.Equal([Kind.Write, Kind.Failed], all.Horizons.Select(each => each.Kind));
        Assert.InRange(all.CalculateSize(), 1_000_000, 1_600_000);

        void Keep(CallKinds kinds, string user = "") => _server.Context.Calls.Keep(
            new FinishedCall(new Caller(user, null), "Txn", [new RecordedKeyAccess(default, key, ByteString.Empty)])
            {
                Kinds = kinds,
            });
    }

    [Theory]
    [InlineData(StatusCode.DeadlineExceeded, true, true)]
    [InlineData(StatusCode.Cancelled, false, false)]
    [InlineData(StatusCode.PermissionDenied, true, false)]
    public void A_deletion_that_may_have_outlived_its_call_counts_as_one(StatusCode code, bool isProposed, bool counts) =>
        Assert.Equal(counts ? CallKinds.Failed | CallKinds.Delete : CallKinds.Failed,
            new CallClassifier(RpcEffect.Write).KindsOf(CallKinds.Write,
                AccessedKeyExtractor.Of(new DeleteRangeRequest { Key = Bytes("k") }, null),
                new Status(code, ""), isApplied: false, isProposed));

    [Fact]
    public async Task A_huge_lease_is_audited_whole_and_displaces_no_other_deletion()
    {
        string path = Path.GetTempFileName();
        TimeProvider time = new Microsoft.Extensions.Time.Testing.FakeTimeProvider();
        var audit = new AuditLog(new AuditFile(path, LogRotation.Parse("{}"), time), "m",
            new EtcdLog(LogLevel.Warn, Array.Empty<string>(), isConsole: false, time), time);
        var recorder = new CallRecorder(_server.Member, audit);
        foreach (int count in (int[])[1, 100_000])
        {
            var revoked = new LeaseRevokeResponse
            {
                DeletedKeys = [.. Enumerable.Range(0, count).Select(number => Bytes($"/{count}/{number}").ToByteArray())],
            };
            RecordedKeyAccess[] keys = AccessedKeyExtractor.Of(new LeaseRevokeRequest(), revoked);
            recorder.Keep(new FinishedCall(Caller.None, "LeaseRevoke", keys) { Kinds = CallKinds.Delete }, revoked);
        }

        await audit.DisposeAsync();
        Assert.Equal(100_001, File.ReadAllText(path).AsSpan().Count("\"deleted\":1}"));
        Assert.All((string[])["/1/0", "/100000/99999"],
            key => Assert.Single(recorder.Recent.List(new CallListRequest { Key = Bytes(key) }, null, 1).Records));
        File.Delete(path);
    }

    [Fact]
    public void Ended_leases_displace_no_deletion_and_only_root_sees_their_keys()
    {
        CallRecorder recorder = _server.Context.Calls;
        RecordedKeyAccess[] keys = AccessedKeyExtractor.OfLease([.. Enumerable.Repeat("k"u8.ToArray(), 1000)], isDeleted: true);
        foreach (string method in Enumerable.Repeat("LeaseRevoke", 100).Prepend("Txn"))
        {
            recorder.Keep(new FinishedCall(new Caller("app", null), method, keys) { Kinds = CallKinds.Delete });
        }

        var request = new CallListRequest { Key = Bytes("k") };
        Assert.Equal(["Txn", "LeaseRevoke"], MethodsFor(reader: null).Distinct());
        Assert.Equal(["Txn"], MethodsFor("app"));
        Assert.Empty(recorder.Recent.List(new CallListRequest(), "app", 1).Records[^1].Keys);

        IEnumerable<string> MethodsFor(string? reader) =>
            recorder.Recent.List(request, reader, 1).Records.Select(each => each.Method);
    }

    private static void WaitUntil(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, TimeSpan.FromSeconds(30)));

    /// <summary>A call is recorded when it ends, which can be after its client has the response.</summary>
    private CallRecord[] WaitFor(CallListRequest request, int count, Metadata? token = null)
    {
        WaitUntil(() => Client.CallList(request, token).Records.Count >= count);
        return [.. Client.CallList(request, token).Records];
    }
}
