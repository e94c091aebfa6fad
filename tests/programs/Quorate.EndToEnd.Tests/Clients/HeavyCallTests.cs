using System.Globalization;
using Google.Protobuf;
using Grpc.Net.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Form = Quorate.EndToEnd.Tests.Clients.UnreadCalls.Form;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// Sends each kind of large call over each protocol to a member and a proxy that have 256 MiB of memory each. Many calls run at
/// once, and nobody reads their responses, which together exceed that memory.
/// </summary>
public sealed class HeavyCallTests(HeavyCallTests.SmallServers servers) : IClassFixture<HeavyCallTests.SmallServers>
{
    private const string Used = "quorate_memory_budget_used_bytes";
    private const string Waiting = "quorate_memory_budget_waiting_calls";
    private const string Shortages = "quorate_memory_budget_shortages_total";

    /// <summary>
    /// Normally, a test waits until all its large calls have reached the server. If the server reports a memory shortage, the
    /// test waits for only this many calls.
    /// </summary>
    private const int FewCalls = 4;

    private static readonly RangeRequest s_list = new() { Key = Bytes("list/"), RangeEnd = Bytes("list0") };

    private static readonly RangeRequest s_sorted = new(s_list)
    {
        SortTarget = RangeRequest.Types.SortTarget.Value,
        SortOrder = RangeRequest.Types.SortOrder.Descend,
    };

    private static readonly WatchRequest s_watch = new()
    {
        CreateRequest = new WatchCreateRequest { Key = s_list.Key, RangeEnd = s_list.RangeEnd, StartRevision = 1 },
    };

    private static readonly string[] s_routes =
        ["gRPC", "gzip", "JSON on HTTP/1.1", "JSON on HTTP/2", "WebSocket", "proxy", "proxy with gzip"];

    public static TheoryData<string, string> Table { get; } =
    [
        .. ((string[])["list", "sorted list", "lists in a transaction", "lists in a writing transaction", "delete with prev_kv",
            "stalled upload", "watch"]).SelectMany(call => s_routes.Select(route => (call, route))),
        ("upload that inflates", "gzip"),
        ("upload that inflates", "proxy with gzip"),
    ];

    /// <summary>The server must keep answering small calls while the large responses remain unread.</summary>
    [Theory]
    [MemberData(nameof(Table))]
    public async Task A_server_with_256_MiB_of_memory_survives_many_large_calls_whose_responses_are_never_read(
        string name, string route)
    {
        await servers.EnsureRunningAsync();
        HeavyCall call = CallOf(name);
        (string url, Form form) = RouteOf(route);
        bool isProxy = url == servers.ProxyUrl;
        await (call.PrepareAsync?.Invoke() ?? Task.CompletedTask);
        double shortages = await servers.MetricAsync(isProxy, Shortages);
        await using (var unread = new UnreadCalls(call, url, form))
        {
            await Eventually.HoldsAsync(async () =>
                unread.Arrived + await servers.MetricAsync(isProxy, Waiting) >= call.Count
                || (unread.Arrived >= FewCalls && !call.Stalls && await servers.MetricAsync(isProxy, Shortages) > shortages),
                () => $"{unread.Arrived} calls have arrived. {servers.Output}");
            await servers.PutAndGetAsync(isProxy);
            if (name is "list" or "sorted list" or "watch")
            {
                await Eventually.HoldsAsync(() => Task.FromResult(unread.Outcomes.Contains("begun")), () => "no call was served");
            }

            Assert.All(unread.Outcomes, outcome => Assert.True(outcome is "begun" or "refused" or "broken off", outcome));
        }

        // The memory in use must drop to almost zero. A connection that is still open and the proxy's cache may keep a little.
        await Eventually.HoldsAsync(async () =>
            await servers.MetricAsync(isProxy: false, Used) + await servers.MetricAsync(isProxy: true, Used) < 100_000,
            () => $"memory was not given back. {servers.Output}");
        Assert.DoesNotContain("OutOfMemory", servers.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("gRPC")]
    [InlineData("proxy")]
    public async Task Clients_receive_all_range_results_and_watch_events_even_if_these_exceed_the_server_memory_budget(
        string route)
    {
        await servers.EnsureRunningAsync();
        using var channel = GrpcChannel.ForAddress(RouteOf(route).Url);
        await Task.WhenAll(Enumerable.Range(0, 16).Select(async _ => Assert.Equal(SmallServers.ListKeys,
            (await new KV.KVClient(channel).RangeAsync(s_list, deadline: Connection.Within(60))).Kvs.Count)));
        await Task.WhenAll(Enumerable.Range(0, 40).Select(async _ =>
        {
            using var watch = new Watch.WatchClient(channel).Watch(deadline: Connection.Within(60));
            await watch.RequestStream.WriteAsync(s_watch);
            var revisions = new List<long>();
            while (revisions.Count < SmallServers.ListKeys && await watch.ResponseStream.MoveNext(CancellationToken.None))
            {
                revisions.AddRange(watch.ResponseStream.Current.Events.Select(change => change.Kv.ModRevision));
            }

            Assert.Equal(Enumerable.Range(2, SmallServers.ListKeys).Select(revision => (long)revision), revisions);
        }));
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static HeavyCall Same(string method, string path, int count, IMessage request) =>
        new(method, path, count, _ => request);

    private static TxnRequest Lists(params RequestOp[] first) =>
        new() { Success = { first, Enumerable.Repeat(new RequestOp { RequestRange = s_list }, 60) } };

    private static PutRequest Put(int size) =>
        new() { Key = Bytes("upload"), Value = UnsafeByteOperations.UnsafeWrap(new byte[size]) };

    private HeavyCall CallOf(string name) => name switch
    {
        "list" => Same("KV/Range", "/v3/kv/range", 64, s_list),
        "sorted list" => Same("KV/Range", "/v3/kv/range", 64, s_sorted),
        "lists in a transaction" => Same("KV/Txn", "/v3/kv/txn", 8, Lists()),
        "lists in a writing transaction" => Same("KV/Txn", "/v3/kv/txn", 8, Lists(new RequestOp { RequestPut = Put(1) })),
        "delete with prev_kv" => new("KV/DeleteRange", "/v3/kv/deleterange", 4, number =>
            new DeleteRangeRequest { Key = Bytes($"old{number}/"), RangeEnd = Bytes($"old{number}0"), PrevKv = true })
        {
            PrepareAsync = () => Task.WhenAll(Enumerable.Range(0, 4).Select(number => servers.FillAsync($"old{number}/", 100))),
        },
        "stalled upload" => Same("KV/Put", "/v3/kv/put", 150, new PutRequest { Value = SmallServers.Noise(1_400_000) })
            with
        { Stalls = true },
        "upload that inflates" => Same("KV/Put", "/v3/kv/put", 32, Put(100_000_000)),
        _ => Same("Watch/Watch", "/v3/watch", 200, s_watch),
    };

    private (string Url, Form Form) RouteOf(string route) => route switch
    {
        "gRPC" => (servers.Url, Form.Grpc),
        "gzip" => (servers.Url, Form.Gzip),
        "JSON on HTTP/1.1" => (servers.Url, Form.JsonOnHttp1),
        "JSON on HTTP/2" => (servers.SecureUrl, Form.JsonOnHttp2),
        "WebSocket" => (servers.Url, Form.WebSocket),
        "proxy" => (servers.ProxyUrl, Form.Grpc),
        _ => (servers.ProxyUrl, Form.Gzip),
    };

    /// <summary>A member that stores 4 MB of keys under one prefix, and a proxy in front of it.</summary>
    public sealed class SmallServers : IAsyncLifetime
    {
        public const int ListKeys = 40;

        private readonly ClusterMember _member = new("m1", Host.Loopback(), Programs.Etcd);
        private readonly Host _secure = Host.Loopback() with { Scheme = "https" };
        private readonly Host _proxyHost = Host.Loopback();
        private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
        private RunningProgram _proxy = null!;

        public string Url => _member.Host.ClientUrl;

        /// <summary>The member's TLS URL. JSON over HTTP/2 needs TLS, because cleartext HTTP/2 serves only gRPC.</summary>
        public string SecureUrl => _secure.ClientUrl;

        public string ProxyUrl => _proxyHost.ClientUrl;

        public string Output => $"{_member.Program!.Output}\n{_proxy.Output}";

        /// <summary>Returns bytes that gzip cannot shrink.</summary>
        public static ByteString Noise(int size)
        {
            byte[] bytes = new byte[size];
            new Random(1).NextBytes(bytes);
            return UnsafeByteOperations.UnsafeWrap(bytes);
        }

        public async ValueTask InitializeAsync()
        {
            // Limit the heap to three quarters of the memory, as the garbage collector does in a container.
            _member.Variables["DOTNET_GCHeapHardLimit"] = $"{192 << 20:x}";
            _member.ExtraArguments.AddRange(
                [$"--listen-client-urls={Url},{SecureUrl}", "--auto-tls", "--unsafe-no-fsync", "--log-level=error"]);
            await EnsureRunningAsync();
            await FillAsync("list/", ListKeys);
        }

        /// <summary>
        /// Restarts the member or the proxy if it has exited, so that a crash in one test case does not fail the other cases.
        /// </summary>
        public async Task EnsureRunningAsync()
        {
            if (_member.Program is { HasExited: false } && !_proxy.HasExited)
            {
                return;
            }

            await (_member.Program?.DisposeAsync() ?? default);
            await (_proxy?.DisposeAsync() ?? default);
            _member.Start(_member.PeerEntry);
            _proxy = RunningProgram.Start(Programs.Etcd,
                ["grpc-proxy", "start", $"--endpoints={Url}", $"--listen-addr={_proxyHost.Address}:2379"],
                environment: _member.Variables);
            await new Ctl(Programs.Etcdctl, ProxyUrl).UntilAsync(_ => true, "get", "ready");
        }

        /// <summary>Puts values of 100 kB.</summary>
        public async Task FillAsync(string prefix, int count)
        {
            using var connection = new Connection(_member);
            ByteString value = Noise(100_000);
            for (int number = 0; number < count; number++)
            {
                await connection.Kv.PutAsync(new PutRequest { Key = Bytes($"{prefix}{number}"), Value = value },
                    deadline: Connection.Within(60));
            }
        }

        public async Task PutAndGetAsync(bool isProxy)
        {
            using var channel = GrpcChannel.ForAddress(isProxy ? ProxyUrl : Url);
            var keys = new KV.KVClient(channel);
            PutResponse put = await keys.PutAsync(new PutRequest { Key = Bytes("small") }, deadline: Connection.Within(60));
            RangeResponse read = await keys.RangeAsync(new RangeRequest { Key = Bytes("small") },
                deadline: Connection.Within(60));
            Assert.Equal(put.Header.Revision, Assert.Single(read.Kvs).ModRevision);
        }

        public async Task<double> MetricAsync(bool isProxy, string name)
        {
            Assert.False(_member.Program!.HasExited || _proxy.HasExited, Output);
            string metrics = await _http.GetStringAsync(isProxy ? $"{ProxyUrl}/proxy/metrics" : $"{Url}/metrics");
            string line = metrics.Split('\n').Single(each => each.StartsWith($"{name} ", StringComparison.Ordinal));
            return double.Parse(line[name.Length..], CultureInfo.InvariantCulture);
        }

        public async ValueTask DisposeAsync()
        {
            _http.Dispose();
            await _proxy.DisposeAsync();
            await _member.DisposeAsync();
        }
    }
}
