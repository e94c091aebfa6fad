using System.Net;
using System.Text;
using Grpc.Core;
using Quorate.Client;
using Quorate.Etcdctl.Browser;
using Quorate.Protocol;
using Quorate.WebConsole;

namespace Quorate.Tools.Tests;

public sealed class ConsoleServerTests
{
    private const string Foo = """{"key":"Zm9v"}""";

    private readonly FakeEtcd _etcd = new();

    [Fact]
    public void Every_path_of_the_gateway_has_its_method() => Assert.All(RpcMethod.All, route =>
        Assert.All(route.Value.Paths, path =>
            Assert.Equal(route.Key, JsonTranscodedGrpcMethod.Find(path, isReadOnly: false).Grpc.FullName)));

    [Fact]
    public Task Only_requests_with_the_token_from_the_own_origin_reach_the_cluster() => ServeAsync(false, async http =>
    {
        await PostAsync(http, "/v3/kv/put", Foo);
        await PostAsync(http, $"/{new string('0', 32)}/v3/kv/put", Foo);
        await PostAsync(http, "../v3/kv/put", Foo, ("Origin", "http://127.0.0.1:1"));
        await PostAsync(http, "../v3/kv/put", Foo, ("Origin", "null"));
        await PostAsync(http, "../v3/kv/put", "", ("Host", $"other.example:{http.BaseAddress!.Port}"));
        Assert.Empty(_etcd.Puts);

        await PostAsync(http, "../v3/kv/put", Foo, ("Origin", http.BaseAddress.GetLeftPart(UriPartial.Authority)));
        Assert.Equal("foo", Assert.Single(_etcd.Puts).Key.ToStringUtf8());
        using HttpResponseMessage page = await http.GetAsync("");
        Assert.Equal((HttpStatusCode.OK, "no-referrer"), (page.StatusCode, page.Headers.GetValues("Referrer-Policy").Single()));
    });

    [Fact]
    public Task A_read_only_console_reads_as_the_user_and_refuses_changes_on_every_route() => ServeAsync(true, async http =>
    {
        Assert.Contains("\"value\":\"YmFy\"", await PostAsync(http, "../v3/kv/range", Foo));
        Assert.Equal(["token of root"], _etcd.Tokens);
        foreach (string path in (string[])["v3/kv/put", "v3/kv/txn", "quorate/console/members/add", "quorate/console/relay"])
        {
            Assert.Contains("is read-only", await PostAsync(http, $"../{path}", """{"path":"/v3/maintenance/defragment"}"""));
        }
    });

    [Theory]
    [InlineData("v3/kv/range", "{", 3)]
    [InlineData("v3/kv/none", "{}", 5)]
    [InlineData("quorate/console/relay", "[]", 3)]
    [InlineData("quorate/console/relay", """{"path":"/v3/kv/range","member":"1"}""", 3)]
    [InlineData("quorate/console/members/replace", """{"member":"-1"}""", 3)]
    [InlineData("quorate/console/calls", """{"user":"\ud800"}""", 3)]
    public Task An_invalid_request_gets_an_error(string path, string body, int code) => ServeAsync(false, async http =>
        Assert.Contains($"{{\"error\":{{\"code\":{code},", await PostAsync(http, $"../{path}", body)));

    [Fact]
    public Task A_request_with_too_many_tokens_is_refused() => ServeAsync(false, async http => Assert.Contains("JSON tokens",
        await PostAsync(http, "../quorate/console/relay", $$"""{"steps":[{{string.Join(',', new int[10_000])}}]}""")));

    [Fact]
    public async Task A_defragmentation_during_which_the_token_expires_runs_once_and_succeeds()
    {
        var maintenance = new ExpiringMaintenance();
        await ServeAsync(false, async http => Assert.EndsWith("{\"result\":{}}\n", await PostAsync(http,
            "../quorate/console/relay", """{"path":"/v3/maintenance/defragment","member":"1","request":"{}"}""")),
            maintenance, new OneMember());
        Assert.Equal(1, maintenance.Defragmentations);
    }

    [Fact]
    public void A_page_gets_the_cause_of_a_failed_connection_without_the_names_of_exceptions()
    {
        var cause = new HttpRequestException(HttpRequestError.ConnectionError, "Connection refused (127.0.0.1:1)");
        var error = new RpcException(new(StatusCode.Unavailable, "Error starting gRPC call. HttpRequestException: …", cause));
        Assert.Contains("\"no member can be reached: Connection refused (127.0.0.1:1)\"",
            Encoding.UTF8.GetString(ConsoleErrors.ToLine(error)));
    }

    [Fact]
    public async Task A_document_of_a_member_that_is_down_fails_without_the_names_of_exceptions()
    {
        FakeServer member = await FakeServer.StartAsync();
        await using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = [member.Endpoint],
            CallTimeout = TimeSpan.FromSeconds(1),
            WaitsForMember = true,
        });
        await member.DisposeAsync();
        (HttpStatusCode status, byte[] body) = await new MemberHttpFetcher(client.Connection).GetAsync("/metrics", default);
        Assert.Equal(HttpStatusCode.BadGateway, status);
        Assert.DoesNotContain("Exception", Encoding.UTF8.GetString(body));
    }

    private static async Task<string> PostAsync(HttpClient http, string path, string body, params (string, string)[] headers)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, path) { Content = new StringContent(body) };
        foreach ((string name, string value) in headers)
        {
            request.Headers.Add(name, value);
        }

        using HttpResponseMessage response = await http.SendAsync(request);
        return await response.Content.ReadAsStringAsync();
    }

    private async Task ServeAsync(bool isReadOnly, Func<HttpClient, Task> use, params object[] services)
    {
        await using FakeServer member =
            await FakeServer.StartAsync([new FakeEtcd.Keys(_etcd), new FakeEtcd.Users(_etcd), .. services]);
        await using var client = new EtcdClient(Patient.Options with
        {
            Endpoints = [member.Endpoint],
            User = "root",
            Password = "secret",
            WaitsForMember = true,
        });
        using var stop = new CancellationTokenSource();
        using var server = new ConsoleServer(client, port: 0, isReadOnly, []);

        // HttpListener sends two responses for an unknown host, so connections are not reused.
        var handler = new SocketsHttpHandler { UseProxy = false, PooledConnectionLifetime = TimeSpan.Zero };
        using var http = new HttpClient(handler) { BaseAddress = new Uri(server.Url) };
        Task running = server.RunAsync(stop.Token);
        await use(http);
        await stop.CancelAsync();
        await running;
    }

    private sealed class OneMember : Cluster.ClusterBase
    {
        public override Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context) =>
            Task.FromResult(new MemberListResponse { Header = new() { MemberId = 1 }, Members = { new Member { ID = 1 } } });
    }

    /// <summary>Refuses the token of the first call after each defragmentation.</summary>
    private sealed class ExpiringMaintenance : Maintenance.MaintenanceBase
    {
        private bool _isExpired;

        public int Defragmentations { get; private set; }

        public override Task<DefragmentResponse> Defragment(DefragmentRequest request, ServerCallContext context)
        {
            Defragmentations++;
            _isExpired = true;
            return Task.FromResult(new DefragmentResponse());
        }

        public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context)
        {
            if (_isExpired)
            {
                _isExpired = false;
                throw new RpcException(new(StatusCode.Unauthenticated, "etcdserver: invalid auth token"));
            }

            return Task.FromResult(new StatusResponse { Header = new() { MemberId = 1 } });
        }
    }
}
