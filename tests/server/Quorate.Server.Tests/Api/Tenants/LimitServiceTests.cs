using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Locks;
using Quorate.Protocol.Observing;
using Quorate.Protocol.Tenants;
using Quorate.Protocol.Verdicts;
using static Quorate.Server.Tests.Api.Calls;
using Headers = Grpc.Core.Metadata;
using Kind = Quorate.Protocol.Tenants.Limit.Types.Kind;
using Permission = Quorate.Protocol.Authentication.Permission;

namespace Quorate.Server.Tests.Api.Tenants;

/// <summary>Tests per-tenant limits through the API. The user "a" may read and write the prefix /a/. Tokens are JWTs.</summary>
public sealed class LimitServiceTests : IAsyncLifetime
{
    private const string Denied = "etcdserver: permission denied";

    private readonly string _key = Path.GetTempFileName();
    private TestServer _server = null!;
    private Protocol.Auth.AuthClient _auth = null!;
    private Limits.LimitsClient _limits = null!;

    public async ValueTask InitializeAsync()
    {
        await File.WriteAllBytesAsync(_key, RandomNumberGenerator.GetBytes(32));
        _server = await TestServer.StartAsync(options => options with { AuthToken = $"jwt,sign-method=HS256,priv-key={_key}" });
        _auth = new Protocol.Auth.AuthClient(_server.Channel);
        _limits = new Limits.LimitsClient(_server.Channel);
        _auth.RoleAdd(new AuthRoleAddRequest { Name = "a" });
        var keys = new Permission { Key = Bytes("/a/"), RangeEnd = Bytes("/a0"), PermType = Permission.Types.Type.Readwrite };
        _auth.RoleGrantPermission(new AuthRoleGrantPermissionRequest { Name = "a", Perm = keys });
        foreach (string user in (string[])["root", "a"])
        {
            _auth.UserAdd(new AuthUserAddRequest { Name = user, Password = "p" });
            _auth.UserGrantRole(new AuthUserGrantRoleRequest { User = user, Role = user });
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        File.Delete(_key);
    }

    [Fact]
    public async Task A_write_that_exceeds_a_tenant_limit_fails_with_an_error_that_names_the_limit()
    {
        _limits.LimitSet(Request((Kind.Keys, "/a/", 0)));
        var put = new PutRequest { Key = Bytes("/a/k") };
        var inner = new TxnRequest { Success = { new RequestOp { RequestPut = put } } };
        Action[] writes =
        [
            () => _server.Keys.Put(put),
            () => _server.Keys.Txn(new TxnRequest { Success = { new RequestOp { RequestTxn = inner } } }),
            () => new Protocol.Locks.Lock.LockClient(_server.Channel).Lock(new LockRequest { Name = Bytes("/a/lock") }),
            () => new Election.ElectionClient(_server.Channel).Campaign(new CampaignRequest { Name = Bytes("/a/election") }),
        ];
        const string Text = "etcdserver: limit exceeded: prefix \"/a/\" is limited to 0 keys";
        Assert.All(writes, write => Assert.Equal((8, Text), Failure(write)));
        Errors.ErrorRows.Check([Text[..Text.LastIndexOf(':')]]);
        using HttpResponseMessage json = await _server.Http.PostAsync("/v3/kv/put", new StringContent("""{"key":"L2Evaw=="}"""));
        Assert.Equal(HttpStatusCode.TooManyRequests, json.StatusCode);
        Assert.Equal((1, 0), (_server.Member.Keyspace.Revision, _server.Member.Leases.Count));

        Assert.Contains("quorate_limit_refusals_total{kind=\"keys\",subject=\"/a/\"} 5\n", _server.Metrics.ToString());
        _limits.LimitDelete(Request((Kind.Keys, "/a/", 0)));
        _server.Keys.Put(put);
        Assert.DoesNotContain("quorate_limit_", _server.Metrics.ToString());
    }

    /// <summary>Values that were written before the byte limit was set count towards it too.</summary>
    [Fact]
    public async Task Overwritten_values_count_towards_the_byte_limit_of_a_key_prefix_until_they_are_compacted()
    {
        var put = new PutRequest { Key = Bytes("/a/k"), Value = Bytes(new string('v', 932)) };
        _server.Keys.Put(put);
        long revision = _server.Keys.Put(put).Header.Revision;
        _auth.RoleAdd(new AuthRoleAddRequest { Name = "quorate-limit:bytes=2500:/a/" });
        await MeasuredAsync(2000);
        Assert.Equal((8, "etcdserver: limit exceeded: prefix \"/a/\" is limited to 2500 bytes and has 2000, of which 1000 are "
            + "history; overwritten and deleted values count until etcdctl compact or --auto-compaction-retention frees them"),
            Failure(() => _server.Keys.Put(put)));
        Assert.Contains(_server.Member.Verdict.Concerns, each => each.Kind == ConcernKind.LimitReached);
        _server.Keys.Compact(new CompactionRequest { Revision = revision });
        await MeasuredAsync(1000);
        _server.Keys.Put(put);

        // A write waits only a second for the scan of its prefix, and on a busy machine the scan may get its turn later.
        Task MeasuredAsync(long bytes) =>
            Eventually.HoldsAsync(() => _limits.LimitList(new LimitRequest()).Limits.Single().Used == bytes);
    }

    [Fact]
    public async Task The_metrics_count_the_load_of_a_user_by_name_only_while_it_has_a_limit()
    {
        _limits.LimitSet(Request((Kind.Leases, "a", 1), (Kind.Watchers, "a", 1)));
        Enable();
        Headers root = LogIn("root"), user = LogIn("a");
        var put = new PutRequest { Key = Bytes("/a/k"), Value = Bytes(new string('v', 100_000)) };
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = new Watch.WatchClient(_server.Channel).Watch(user);
        await AskAsync(watch, new WatchRequest { CreateRequest = new WatchCreateRequest { Key = put.Key } });
        _server.Keys.Put(put, root);
        _server.Keys.Range(new RangeRequest { Key = put.Key }, user);
        Assert.True(await watch.ResponseStream.MoveNext());

        // The user has logged in, watched and read. Its limits change without an effect on its counters.
        await Eventually.HoldsAsync(() => Count("calls", "a") == 3 && Count("response_bytes", "a") / 100_000 == 2
            && Count("request_bytes", "all others") / 100_000 == 1);
        _limits.LimitDelete(Request((Kind.Leases, "a", 0)), root);
        Assert.Equal((3, 0), (Count("calls", "a"), Count("request_bytes", "a") / 1000));
        Assert.DoesNotContain("user=\"root\"", MetricsOf("root"));

        _limits.LimitDelete(Request((Kind.Watchers, "a", 0)), LogIn("root"));
        Assert.DoesNotContain("user=\"a\"", MetricsOf("root"));
        Assert.Equal(0, Count("response_bytes", "all others") / 100_000);

        // A reader without a name has had this user in its sum all along, and that sum must not fall.
        Assert.Equal(2, Count("response_bytes", "all others", reader: null) / 100_000);

        long Count(string name, string user, string? reader = "root") => (long)double.Parse(MetricsOf(reader).Split('\n')
            .Single(line => line.StartsWith($"quorate_user_{name}_total{{user=\"{user}\"}} ", StringComparison.Ordinal))
            .Split(' ')[^1], CultureInfo.InvariantCulture);
    }

    [Fact]
    public async Task The_metrics_name_the_limits_that_their_reader_may_list_and_sum_the_others()
    {
        _limits.LimitSet(Request((Kind.Keys, "/a/", 1), (Kind.Keys, "/b/", 2), (Kind.Keys, "/c/", 4), (Kind.Leases, "a", 8)));
        Enable();
        string[] sums = ["keys all others 7", "leases all others 8"];
        string[] all = ["keys /a/ 1", "keys /b/ 2", "keys /c/ 4", "leases a 8"];
        string[] own = ["keys /a/ 1", "keys all others 6", "leases a 8"];

        Assert.Equal(sums, await ScrapeAsync(null));
        Assert.Equal(sums, await ScrapeAsync("Bearer nonsense"));
        Assert.Equal(sums, await ScrapeAsync("Basic !"));
        Assert.Equal(own, await ScrapeAsync(LogIn("a")[0].Value));
        Assert.Equal(all, await ScrapeAsync($"Bearer {LogIn("root")[0].Value}"));
        Assert.Equal(all, await ScrapeAsync(Basic("root:p")));
        Assert.Equal(own, Maximums(new Documents.DocumentsClient(_server.Channel)
            .DocumentGet(new DocumentGetRequest { Path = "/metrics" }, LogIn("a")).Body.ToStringUtf8()));
        Assert.DoesNotContain("user=\"a\"", MetricsOf(null));

        Assert.Equal(sums, await ScrapeAsync(Basic("root:guess")));
        Assert.Contains("authentication failed",
            new Protocol.Observing.Calls.CallsClient(_server.Channel).CallList(new CallListRequest(), LogIn("root")).ToString());

        static string Basic(string login) => $"Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes(login))}";

        static string[] Maximums(string text) => [.. text.Split('\n').Select(line => line.Split('"'))
            .Where(parts => parts[0] == "quorate_limit_max{kind=").Select(parts => $"{parts[1]} {parts[3]}{parts[4][1..]}")];

        async Task<string[]> ScrapeAsync(string? authorization)
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, "/metrics");
            request.Headers.TryAddWithoutValidation("Authorization", authorization);
            using HttpResponseMessage response = await _server.Http.SendAsync(request);
            return Maximums(await response.Content.ReadAsStringAsync());
        }
    }

    [Fact]
    public void The_sum_of_refusals_does_not_fall_when_a_limit_is_deleted()
    {
        _limits.LimitSet(Request((Kind.Keys, "/a/", 0), (Kind.Keys, "/b/", 0)));
        Failure(() => _server.Keys.Put(new PutRequest { Key = Bytes("/a/k") }));
        _limits.LimitDelete(Request((Kind.Keys, "/a/", 0)));
        Enable();
        Assert.Contains("quorate_limit_refusals_total{kind=\"keys\",subject=\"all others\"} 1\n", MetricsOf(null));
    }

    [Fact]
    public void A_report_names_only_the_full_prefixes_that_its_reader_may_list_also_in_the_reports_of_peers()
    {
        _limits.LimitSet(Request((Kind.Keys, "/a/", 0), (Kind.Keys, "/b/", 0)));
        Failure(() => _server.Keys.Put(new PutRequest { Key = Bytes("/a/k") }));
        Failure(() => _server.Keys.Put(new PutRequest { Key = Bytes("/b/k") }));
        Enable();
        ContactListResponse whole = Report("root");
        Assert.Equal([true, true], Names(whole));
        Assert.Equal([true, false], Names(Report("a")));

        var relayed = new ContactListResponse { Contacts = { new Contact { Report = whole } } };
        Server.Api.Tenants.LimitConcerns.HideFrom("a", relayed, _server.Context.Limits);
        Assert.Equal([true, false], Names(relayed));

        ContactListResponse Report(string user) => new Contacts.ContactsClient(_server.Channel).ContactList(new(), LogIn(user));

        static bool[] Names(ContactListResponse report) => [report.ToString().Contains("/a/"), report.ToString().Contains("/b/")];
    }

    [Fact]
    public async Task Above_its_limit_of_reads_a_user_is_refused_lists_and_large_values_on_every_route()
    {
        Headers user = ExceedReadLimit();
        var list = new RequestOp { RequestRange = new() { Key = Bytes("/a/"), RangeEnd = Bytes("/a0"), KeysOnly = true } };
        var small = new RequestOp { RequestRange = new() { Key = Bytes("/a/small") } };
        var nested = new RequestOp { RequestTxn = new() { Success = { list } } };
        Func<Task>[] reads =
        [
            async () => await _server.Keys.RangeAsync(list.RequestRange, user),
            async () => await _server.Keys.RangeAsync(new(list.RequestRange) { Serializable = true, Limit = 2 }, user),
            async () => await _server.Keys.RangeAsync(new() { Key = Bytes("/a/large") }, user),
            () => _server.Keys.RangeStream(list.RequestRange, user).ResponseStream.MoveNext(),
            async () => await _server.Keys.TxnAsync(new() { Success = { small, small } }, user),
            async () => await _server.Keys.TxnAsync(new() { Success = { nested } }, user),
        ];
        foreach (Func<Task> read in reads)
        {
            (int code, string text) = await FailureAsync(read);
            Assert.Equal(8, code);
            Assert.Matches("limit exceeded: try again in [0-9.]+s; user \"a\" is limited to 1 read bytes per second$", text);
        }

        _server.Http.DefaultRequestHeaders.TryAddWithoutValidation("Authorization", user[0].Value);
        using HttpResponseMessage json =
            await _server.Http.PostAsync("/v3/kv/range", new StringContent("""{"key":"L2Ev","range_end":"L2Ew"}"""));
        Assert.Equal(HttpStatusCode.TooManyRequests, json.StatusCode);
        Assert.InRange(json.Headers.RetryAfter!.Delta!.Value.TotalSeconds, 90_000, 110_000);
        Assert.Contains("quorate_limit_refusals_total{kind=\"read-bytes-per-second\",subject=\"a\"} 7\n", MetricsOf("a"));
        Assert.Equal(2, _server.Keys.Range(list.RequestRange, LogIn("root")).Kvs.Count);
        Assert.Equal((7, Denied), Failure(() => _server.Keys.Range(new() { Key = Bytes("/"), RangeEnd = Bytes("0") }, user)));
    }

    [Fact]
    public async Task Above_its_limit_of_reads_a_user_can_still_read_one_small_key_count_write_watch_and_lock()
    {
        Headers user = ExceedReadLimit();
        var list = new RangeRequest { Key = Bytes("/a/"), RangeEnd = Bytes("/a0") };
        Assert.Single(_server.Keys.Range(new() { Key = Bytes("/a/small") }, user).Kvs);
        Assert.Equal(2, _server.Keys.Range(new(list) { CountOnly = true }, user).Count);
        Assert.Single(_server.Keys.Range(new(list)
        {
            Limit = 1,
            SortTarget = RangeRequest.Types.SortTarget.Create,
            SortOrder = RangeRequest.Types.SortOrder.Descend,
        }, user).Kvs);

        // As when a mutex finds its own key, the branch that runs has no write.
        TxnResponse idle = _server.Keys.Txn(new()
        {
            Success = { new RequestOp { RequestRange = list } },
            Failure = { new RequestOp { RequestPut = new() { Key = Bytes("/a/k") } } },
        }, user);
        Assert.Equal(2, idle.Responses[0].ResponseRange.Kvs.Count);

        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = new Watch.WatchClient(_server.Channel).Watch(user);
        await AskAsync(watch, new WatchRequest { CreateRequest = new() { Key = Bytes("/a/large"), StartRevision = 1 } });
        Assert.True(await watch.ResponseStream.MoveNext());
        Assert.Single(watch.ResponseStream.Current.Events);
        new Protocol.Locks.Lock.LockClient(_server.Channel).Lock(new LockRequest { Name = Bytes("/a/lock") }, user);
    }

    /// <summary>Also checks that auth tokens stay valid when the same limits are set again.</summary>
    [Fact]
    public void Setting_a_tenant_limit_replaces_all_earlier_settings_of_that_limit()
    {
        // A tenant limit is stored in the name of a role. Create two roles for the same limit, as if a change of that limit had
        // been interrupted.
        _auth.RoleAdd(new AuthRoleAddRequest { Name = "quorate-limit:leases=20:a" });
        _auth.RoleAdd(new AuthRoleAddRequest { Name = "quorate-limit:leases=3:a" });
        Assert.Equal(["Leases a 3"], List([]));
        Enable();

        LimitRequest request = Request((Kind.Leases, "a", 9), (Kind.Bytes, "/a/", 100));
        _limits.LimitSet(request, LogIn("root"));
        Headers root = LogIn("root");
        _limits.LimitSet(request, root);
        Assert.Equal(["a", "quorate-limit:bytes=100:/a/", "quorate-limit:leases=9:a"],
            _auth.RoleList(new AuthRoleListRequest(), root).Roles);
    }

    /// <summary>Also checks that other users can list only the limits that apply to them.</summary>
    [Fact]
    public void Only_the_root_user_can_change_tenant_limits()
    {
        _limits.LimitSet(Request((Kind.Keys, "/a/", 1), (Kind.Keys, "/", 2), (Kind.Leases, "a", 3), (Kind.Leases, "root", 4)));
        Enable();
        Assert.Equal((7, Denied), Failure(() => _limits.LimitSet(Request((Kind.Leases, "a", 9)), LogIn("a"))));
        Assert.Equal((7, Denied), Failure(() => _limits.LimitDelete(Request((Kind.Leases, "a", 0)), LogIn("a"))));
        Assert.Equal((3, "etcdserver: user name is empty"), Failure(() => List([])));
        Assert.Equal(["Leases a 3", "Keys /a/ 1"], List(LogIn("a")));
        Assert.Equal(["Leases a 3", "Leases root 4", "Keys / 2", "Keys /a/ 1"], List(LogIn("root")));
    }

    /// <summary>A "limit exceeded" error would reveal the limit of another tenant.</summary>
    [Fact]
    public void An_unauthorized_write_fails_with_permission_denied_even_if_it_also_exceeds_a_tenant_limit()
    {
        _limits.LimitSet(Request((Kind.Bytes, "/b/", 0)));
        Enable();
        Assert.Equal((7, Denied), Failure(() => _server.Keys.Put(new PutRequest { Key = Bytes("/b/k") }, LogIn("a"))));
    }

    [Fact]
    public void The_lease_that_a_lock_request_creates_counts_towards_the_lease_limit_of_its_user()
    {
        _limits.LimitSet(Request((Kind.Leases, "a", 1)));
        Enable();
        new Protocol.Locks.Lock.LockClient(_server.Channel).Lock(new LockRequest { Name = Bytes("/a/lock") }, LogIn("a"));
        Assert.Equal((8, "etcdserver: limit exceeded: user \"a\" is limited to 1 leases"),
            Failure(() => new Lease.LeaseClient(_server.Channel).LeaseGrant(new LeaseGrantRequest { TTL = 60 }, LogIn("a"))));
    }

    /// <summary>Watchers that were created before the watcher limit was set count towards it too.</summary>
    [Fact]
    public async Task The_watcher_limit_of_a_user_counts_the_watchers_on_all_streams_of_that_user()
    {
        const string Text = "etcdserver: limit exceeded: user \"a\" is limited to 2 watchers";
        var create = new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("/a/k") } };
        Enable();
        var watches = new Watch.WatchClient(_server.Channel);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> old = watches.Watch(LogIn("a"));
        Assert.False((await AskAsync(old, create)).Canceled);
        _limits.LimitSet(Request((Kind.Watchers, "a", 2)), LogIn("root"));

        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = watches.Watch(LogIn("a"));
        Assert.False((await AskAsync(call, create)).Canceled);
        Assert.Equal($"rpc error: code = ResourceExhausted desc = {Text}", (await AskAsync(call, create)).CancelReason);
        using AsyncServerStreamingCall<LeaderResponse> observer =
            new Election.ElectionClient(_server.Channel).Observe(new LeaderRequest { Name = Bytes("/a/e") }, LogIn("a"));
        Assert.Equal((8, Text), await FailureAsync(() => observer.ResponseStream.MoveNext()));

        await AskAsync(old, new WatchRequest { CancelRequest = new WatchCancelRequest() });
        Assert.False((await AskAsync(call, create)).Canceled);
    }

    [Fact]
    public void A_LimitSet_request_sets_no_tenant_limits_if_one_of_them_is_invalid()
    {
        (Limit Limit, string Text)[] rows =
        [
            (new Limit { Subject = Bytes("a"), Max = 1 }, "the kind of a limit is not known"),
            (new Limit { Kind = (Kind)7, Subject = Bytes("a"), Max = 1 }, "the kind of a limit is not known"),
            (new Limit { Kind = Kind.Keys, Max = 1 }, "the user or prefix of a limit is empty"),
            (new Limit { Kind = Kind.Keys, Subject = Bytes(new string('a', 1025)), Max = 1 },
                "the user or prefix of a limit is longer than 1024 bytes"),
            (new Limit { Kind = Kind.Keys, Subject = Bytes("a") }, "a limit needs a maximum of 0 or more"),
            (new Limit { Kind = Kind.Keys, Subject = Bytes("a"), Max = -1 }, "a limit needs a maximum of 0 or more"),
            (new Limit { Kind = Kind.Keys, Subject = Bytes("valid"), Max = 2 }, "a limit is given twice"),
            (new Limit { Kind = Kind.Leases, Subject = Bytes("nobody"), Max = 1 }, "user name not found"),
        ];
        LimitRequest valid = Request((Kind.Keys, "valid", 1));
        Assert.All(rows, row => Assert.Equal($"etcdserver: {row.Text}",
            Failure(() => _limits.LimitSet(new LimitRequest(valid) { Limits = { row.Limit } })).Text));
        Assert.Empty(List([]));

        _limits.LimitSet(valid);
        LimitRequest many = Request([.. Enumerable.Range(0, 1000).Select(number => (Kind.Keys, $"{number}", 1L))]);
        Assert.Equal((3, "etcdserver: a cluster can have at most 1000 limits"), Failure(() => _limits.LimitSet(many)));
        Assert.Equal(3, Failure(() => _limits.LimitDelete(new LimitRequest())).Code);
        Assert.Equal(["Keys valid 1"], List([]));
    }

    private static LimitRequest Request(params (Kind Kind, string Subject, long Max)[] limits) => new()
    {
        Limits = { limits.Select(limit => new Limit { Kind = limit.Kind, Subject = Bytes(limit.Subject), Max = limit.Max }) },
    };

    private static async Task<WatchResponse> AskAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call,
        WatchRequest request)
    {
        await call.RequestStream.WriteAsync(request);
        Assert.True(await call.ResponseStream.MoveNext());
        return call.ResponseStream.Current;
    }

    private string[] List(Headers caller) => [.. _limits.LimitList(new LimitRequest(), caller).Limits
        .Select(limit => $"{limit.Kind} {limit.Subject.ToStringUtf8()} {limit.Max}")];

    /// <summary>In one transaction, "a" writes a key of just under 4 KiB, and reads a large one.</summary>
    private Headers ExceedReadLimit()
    {
        _server.Keys.Put(new PutRequest { Key = Bytes("/a/large"), Value = Bytes(new string('v', 100_000)) });
        _limits.LimitSet(Request((Kind.ReadBytesPerSecond, "a", 1)));
        Enable();
        Headers user = LogIn("a");
        var put = new PutRequest { Key = Bytes("/a/small"), Value = Bytes(new string('v', 4095 - "/a/small".Length)) };
        _server.Keys.Txn(new()
        {
            Success = { new RequestOp { RequestPut = put }, new RequestOp { RequestRange = new() { Key = Bytes("/a/large") } } },
        }, user);
        return user;
    }

    private string MetricsOf(string? reader)
    {
        var text = new System.Buffers.ArrayBufferWriter<byte>();
        _server.Metrics.Write(text, reader);
        return Encoding.UTF8.GetString(text.WrittenSpan);
    }

    private void Enable() => _auth.AuthEnable(new AuthEnableRequest());

    private Headers LogIn(string user) =>
        With("token", _auth.Authenticate(new AuthenticateRequest { Name = user, Password = "p" }).Token);
}
