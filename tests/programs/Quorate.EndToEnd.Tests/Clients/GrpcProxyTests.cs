using System.Globalization;
using System.Text.RegularExpressions;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// Tests Quorate's "etcd grpc-proxy" with the etcdctl of Quorate and of Go etcd. Also compares the proxy with Go etcd's proxy
/// (spec 06 §19).
/// </summary>
public sealed partial class GrpcProxyTests
{
    /// <summary>A long timeout keeps commands from failing on a busy machine.</summary>
    private const string LongTimeout = "--command-timeout=60s";

    private static readonly string[][] s_session =
    [
        ["put", "a", "1"], ["put", "b", "2"], ["get", "", "--from-key"], ["get", "a", "--consistency=s"],
        ["put", "a", "3", "--prev-kv"],
        ["get", "a", "--consistency=s"], ["get", "a", "b", "--keys-only"], ["put", "", "x"], ["get", ""], ["del", ""],
        ["del", "b", "--prev-kv"], ["get", "--prefix", "", "--count-only", "-w", "fields"],
        ["lease", "timetolive", "5"], ["lease", "revoke", "5"], ["lease", "keep-alive", "--once", "5"], ["alarm", "list"],
        ["auth", "status"], ["user", "add", "ann:x"], ["user", "list"], ["role", "add", "r"],
        ["role", "grant-permission", "r", "read", "a"],
        ["role", "get", "r"], ["user", "grant-role", "ann", "r"], ["user", "get", "ann"], ["user", "delete", "ann"],
        ["role", "delete", "r"], ["member", "remove", "5"], ["move-leader", "1"], ["lock", "l", "echo"],
        ["compact", "3"], ["compact", "3"], ["compact", "999"], ["watch", "a", "--rev=1"], ["member", "list"],
    ];

    /// <summary>
    /// Runs the same etcdctl commands through Go's proxy and through Quorate's, each in front of a new Go etcd cluster.
    /// </summary>
    [Theory]
    [GoReleases(From = "3.5")]
    public async Task Etcdctl_prints_the_same_through_the_Quorate_proxy_as_through_the_Go_proxy(string release)
    {
        var go = GoEtcd.Of(release);
        string[] theirs = await RunSessionAsync(go.Etcd, go.Etcd, go.Etcdctl);
        string[] ours = await RunSessionAsync(go.Etcd, Programs.Etcd, go.Etcdctl);
        Assert.Equal(theirs, ours);
    }

    [Fact]
    public async Task Etcdctl_commands_work_when_etcdctl_proxy_and_server_are_all_from_Quorate()
    {
        string[] session = await RunSessionAsync(Programs.Etcd, Programs.Etcd, Programs.Etcdctl);
        Assert.Equal("put a 1 -> 0 OK", session[0]);
        Assert.Contains(session, line => line.StartsWith("compact 3 -> 0 compacted revision 3", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Watches_coalesced_by_the_proxy_receive_every_event_even_if_a_member_crashes()
    {
        const int Watchers = 40, Changes = 30;
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd],
            "--heartbeat-interval=50", "--election-timeout=500");
        await using Proxy proxy = await Proxy.StartAsync(Programs.Etcd, cluster);
        await using EtcdClient direct = Connect(cluster);
        await using EtcdClient through = new(direct.Options with { Endpoints = [$"http://{proxy.Address}"] });
        long start = await direct.PutAsync("w/start", "");

        // The watches start at two different revisions, and all must receive the same events.
        Task<string>[] watching = [.. Enumerable.Range(0, Watchers).Select(number => ReadAsync(through, start + (number % 2)))];
        await Eventually.HoldsAsync(async () => await proxy.MetricAsync("etcd_grpc_proxy_watchers_coalescing_total") == Watchers,
            () => proxy.Program.Output);

        // While a client's watch is catching up, the proxy serves it from a separate upstream watch. The proxy coalesces the
        // upstream watches later.
        await Eventually.HoldsAsync(async () => await WatchersAsync() is >= 1 and <= 3, () => proxy.Program.Output);
        for (int change = 0; change < Changes; change++)
        {
            if (change == Changes / 2)
            {
                await cluster.Members[1].KillAsync();
            }

            await Acknowledged.UntilAsync(() => direct.PutAsync($"w/{change % 3}", $"{change}"));
        }

        await Acknowledged.UntilAsync(() => direct.PutAsync("w/end", ""));
        string[] received = await Task.WhenAll(watching).WaitAsync(TimeSpan.FromSeconds(60));
        string history = await ReadAsync(direct, start);
        Assert.All(received, each => Assert.Equal(history, each));

        static async Task<string> ReadAsync(EtcdClient client, long start)
        {
            List<string> changes = [];
            var options = new WatchOptions { StartRevision = start };
            await foreach (WatchBatch batch in client.WatchAsync(KeyRange.Prefix("w/"), options))
            {
                changes.AddRange(batch.Events.Where(change => change.Pair.KeyText != "w/start")
                    .Select(change => $"{change.Pair.KeyText}@{change.Pair.ModRevision}={change.Pair.ValueText}"));
                if (batch.Events[^1].Pair.KeyText == "w/end")
                {
                    break;
                }
            }

            return string.Join(' ', changes);
        }

        async Task<double> WatchersAsync() => (await Task.WhenAll(cluster.Members.Select(member =>
            Proxy.ReadMetricAsync($"{member.Host.ClientUrl}/metrics", "etcd_debugging_mvcc_watcher_total")))).Sum();
    }

    /// <summary>
    /// Also checks that the proxy adds its --namespace prefix to every key, even to the key that holds the proxy's address.
    /// </summary>
    [Fact]
    public async Task The_proxy_stores_its_address_in_etcd_under_the_key_prefix_given_by_the_resolver_prefix_flag()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        await using Proxy proxy = await Proxy.StartAsync(Programs.Etcd, cluster, "--namespace=ns/", "--resolver-prefix=proxies",
            "--resolver-ttl=30");
        await using EtcdClient direct = Connect(cluster), through = new($"http://{proxy.Address}");
        await through.PutAsync("k", "v");
        Assert.Equal("v", (await direct.GetAsync("ns/k"))!.ValueText);
        string key = $"ns/proxies/{proxy.Address}";
        await Eventually.HoldsAsync(async () => await direct.GetAsync(key) is not null, () => proxy.Program.Output);
        string name = Environment.MachineName;
        string entry = $$"""{"Op":0,"Addr":"{{proxy.Address}}","Metadata":"{\"name\":\"{{name}}\"}"}""";
        Assert.Equal(entry, (await direct.GetAsync(key))!.ValueText);
        MemberInfo listed = Assert.Single(await through.ListMembersAsync());
        Assert.Equal((0ul, name, proxy.Address), (listed.Id, listed.Name, listed.ClientUrls[0]));

        // Lock keys get the namespace prefix too.
        await using (EtcdSession session = await through.OpenSessionAsync())
        {
            await session.LockAsync("lock");
            Assert.NotNull(await direct.GetAsync($"ns/lock/{session.LeaseId:x}"));
        }

        Assert.Equal(RunningProgram.EndedByTerminate, await proxy.Program.StopAsync());
        Assert.Null(await direct.GetAsync(key));
    }

    /// <summary>Also checks the proxy's metrics and health endpoints.</summary>
    [Fact]
    public async Task The_proxy_serves_clients_with_auto_TLS()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        string data = Directory.CreateTempSubdirectory("quorate-proxy-").FullName;
        string metrics = $"http://{Host.Loopback().Address}:9000";
        await using Proxy proxy = await Proxy.StartAsync(Programs.Etcd, cluster, "--auto-tls", $"--data-dir={data}",
            $"--metrics-addr={metrics}");
        var ctl = new Ctl(Programs.Etcdctl, $"https://{proxy.Address}");
        Assert.Equal("OK\n", await ctl.RunAsync($"--cacert={data}/fixtures/proxy/cert.pem", LongTimeout, "put", "k", "v"));
        Assert.Equal("""{"health":"true","reason":""}""", await Proxy.GetAsync($"{metrics}/health"));
        Assert.Equal("""{"health":"true","reason":""}""", await Proxy.GetAsync($"{metrics}/proxy/health"));
        Assert.Equal(1, await Proxy.ReadMetricAsync($"{metrics}/metrics", "etcd_server_has_leader"));
        Assert.True(await Proxy.ReadMetricAsync($"{metrics}/proxy/metrics", "etcd_grpc_proxy_cache_misses_total") >= 0);
        Directory.Delete(data, recursive: true);
    }

    [Fact]
    public async Task The_proxy_enables_request_logging_and_pprof_only_if_their_flags_are_set()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        await using Proxy silent = await Proxy.StartAsync(Programs.Etcd, cluster);
        await using Proxy proxy = await Proxy.StartAsync(Programs.Etcd, cluster, "--enable-pprof",
            "--experimental-enable-grpc-logging");
        foreach (Proxy each in (Proxy[])[silent, proxy])
        {
            Assert.Equal("OK\n", await new Ctl(Programs.Etcdctl, each.Address).RunAsync(LongTimeout, "put", "k", "v"));
        }

        const string Method = "\"grpc.method\":\"Put\",\"grpc.method_type\":\"unary\"", End = "\"grpc.code\":\"OK\"";
        await Eventually.HoldsAsync(() => Task.FromResult(proxy.Program.Output.Split('\n').Any(line =>
            line.Contains(Method, StringComparison.Ordinal) && line.Contains(End, StringComparison.Ordinal))),
            () => proxy.Program.Output);
        string[] received = [.. proxy.Program.Output.Split('\n').Where(line => line.Contains(Method, StringComparison.Ordinal))];
        Assert.Collection(received, line => Assert.Contains("\"msg\":\"started call\"", line),
            line => Assert.Contains("\"msg\":\"finished call\"", line));
        Assert.DoesNotContain("grpc.method", silent.Program.Output);
        const string Page = "/debug/pprof/";
        Assert.Contains($"process {proxy.Program.Id}", await Proxy.GetAsync($"http://{proxy.Address}{Page}"));
        await Assert.ThrowsAsync<HttpRequestException>(() => Proxy.GetAsync($"http://{silent.Address}{Page}"));
    }

    /// <summary>
    /// With an open stream, a client may ping as often as --grpc-keepalive-min-time allows. Without a stream, it may ping only
    /// every two hours.
    /// </summary>
    [Fact]
    public async Task The_proxy_disconnects_a_client_that_sends_keepalive_pings_too_often()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        await using Proxy strict = await Proxy.StartAsync(Programs.Etcd, cluster, "--grpc-keepalive-min-time=1h");
        await using Proxy lenient = await Proxy.StartAsync(Programs.Etcd, cluster, "--grpc-keepalive-min-time=1ms");
        Task<bool> atStrict = SurvivesAsync(strict), atLenient = SurvivesAsync(lenient);
        Assert.Equal((false, true), (await atStrict, await atLenient));

        static async Task<bool> SurvivesAsync(Proxy proxy)
        {
            const int Pings = 10;
            using var handler = new SocketsHttpHandler
            {
                KeepAlivePingDelay = TimeSpan.FromSeconds(1),
                KeepAlivePingTimeout = TimeSpan.FromSeconds(30),
            };
            using GrpcChannel channel = GrpcChannel.ForAddress($"http://{proxy.Address}",
                new GrpcChannelOptions { HttpHandler = handler });
            using var watch = new Watch.WatchClient(channel).Watch();
            Task<bool> answer = watch.ResponseStream.MoveNext(CancellationToken.None);
            await Task.WhenAny(answer, Task.Delay(TimeSpan.FromSeconds(Pings)));
            return !answer.IsCompleted;
        }
    }

    [Fact]
    public async Task The_proxy_ends_a_watch_stream_with_the_require_leader_option_when_the_cluster_loses_its_leader()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd]);
        await using Proxy proxy = await Proxy.StartAsync(Programs.Etcd, cluster);
        using var channel = GrpcChannel.ForAddress($"http://{proxy.Address}");
        var client = new Watch.WatchClient(channel);
        using var wanting = client.Watch(new Grpc.Core.Metadata { { "hasleader", "true" } });
        using var patient = client.Watch();
        foreach (var stream in (AsyncDuplexStreamingCall<WatchRequest, WatchResponse>[])[wanting, patient])
        {
            await stream.RequestStream.WriteAsync(new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("k") },
            });
            Assert.True(await stream.ResponseStream.MoveNext(CancellationToken.None));
            Assert.True(stream.ResponseStream.Current.Created);
        }

        Task<bool> next = patient.ResponseStream.MoveNext(CancellationToken.None);
        await cluster.Members[1].KillAsync();
        RpcException end = await Assert.ThrowsAsync<RpcException>(() =>
            wanting.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(TimeSpan.FromMinutes(1)));
        Assert.Equal((StatusCode.Unavailable, "etcdserver: no leader"), (end.StatusCode, end.Status.Detail));
        Assert.False(next.IsCompleted);
    }

    private static EtcdClient Connect(TestCluster cluster) => new(new EtcdClientOptions
    {
        Endpoints = [.. cluster.Members.Select(member => member.Host.ClientUrl)],
        CallTimeout = TimeSpan.FromSeconds(60),
        WaitsForMember = true,
    });

    private static async Task<string[]> RunSessionAsync(string etcd, string proxyProgram, string etcdctl)
    {
        await using TestCluster cluster = await TestCluster.StartAsync([etcd]);
        await using Proxy proxy = await Proxy.StartAsync(proxyProgram, cluster);
        var ctl = new Ctl(etcdctl, proxy.Address);
        List<string> session = [];
        foreach (string[] command in s_session)
        {
            Command ended = await ctl.TryAsync([.. command, LongTimeout]);
            string error = string.Join('\n', ended.Error.Split('\n').Where(line => !line.StartsWith('{')));
            session.Add($"{string.Join(' ', command)} -> {ended.ExitCode} {(ended.Output + error).Trim()}"
                .Replace(proxy.Address, "ADDRESS", StringComparison.Ordinal));
        }

        return [.. session.Select(line => Identifier().Replace(line, "ID"))];
    }

    [GeneratedRegex("(?<=ID\" : )[0-9]+|[0-9a-f]{14,16}")]
    private static partial Regex Identifier();

    /// <summary>A running gRPC proxy in front of a cluster.</summary>
    private sealed record Proxy(string Address, RunningProgram Program) : IAsyncDisposable
    {
        private static readonly HttpClient s_http = new();

        public static async Task<Proxy> StartAsync(string program, TestCluster cluster, params string[] arguments)
        {
            string address = $"{Host.Loopback().Address}:23790";
            RunningProgram running = RunningProgram.Start(program,
            [
                "grpc-proxy", "start", $"--listen-addr={address}", $"--advertise-client-url={address}",
                $"--endpoints={Ctl.EndpointsOf(cluster.Members)}", .. arguments,
            ]);
            const string Ready = "successfully notified init daemon";
            await Eventually.HoldsAsync(() => Task.FromResult(running.Output.Contains(Ready, StringComparison.Ordinal)),
                () => running.Output);
            return new Proxy(address, running);
        }

        public static Task<string> GetAsync(string url) => s_http.GetStringAsync(new Uri(url));

        public static async Task<double> ReadMetricAsync(string url, string name)
        {
            string[] lines = (await GetAsync(url)).Split('\n');
            string own = lines.Single(line => line.StartsWith(name + " ", StringComparison.Ordinal));
            return double.Parse(own[name.Length..], CultureInfo.InvariantCulture);
        }

        public Task<double> MetricAsync(string name) => ReadMetricAsync($"http://{Address}/proxy/metrics", name);

        public ValueTask DisposeAsync() => Program.DisposeAsync();
    }
}
