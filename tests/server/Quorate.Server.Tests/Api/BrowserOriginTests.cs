using System.Net;
using System.Net.WebSockets;
using Quorate.Server.Api.Calls;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Api;

/// <summary>Which web pages a member serves, above all with its default flags.</summary>
public sealed class BrowserOriginTests
{
    private const string Served = "served";

    [Fact]
    public async Task By_default_a_page_is_served_only_if_it_is_the_members_own_under_a_safe_name()
    {
        (string Host, string Origin, string Expected)[] cases =
        [
            ("any.example:2379", "", Served),
            ("127.0.0.1:2379", "http://127.0.0.1:2379", Served),
            ("[fd00::1]:2379", "http://[fd00::1]:2379", Served),
            ("localhost:8080", "http://localhost:8080", Served),
            ("etcd.dev.localhost", "http://etcd.dev.localhost", Served),
            ("clients.example:8080", "http://clients.example:8080", Served),
            ("peers.example:2379", "http://peers.example:2379", Served),
            ("127.0.0.1:2379", "http://clients.example:2379", Served),

            // A balancer ends TLS, and may drop the port from the Host header.
            ("balancer.example", "https://balancer.example", Served),
            ("balancer.example:8443", "https://balancer.example:8443", Served),
            ("balancer.example", "https://balancer.example:8443", Served),

            ("127.0.0.1:2379", "https://news.example", "--cors=https://news.example:443"),
            ("127.0.0.1:2379", "http://192.0.2.1", "--cors=http://192.0.2.1:80"),
            ("localhost:2379", "https://localhost:5001", "--cors=https://localhost:5001"),
            ("localhost", "http://localhost:3000", "--cors=http://localhost:3000"),
            ("127.0.0.1:2379", "null", "--cors='*'"),

            // These pages may have come by DNS rebinding.
            ("news.example:2379", "http://news.example:2379", "--cors=http://news.example:2379"),
            ("notlocalhost", "http://notlocalhost", "--cors=http://notlocalhost:80"),
            ("127.0.0.1.example", "http://127.0.0.1.example", "--cors=http://127.0.0.1.example:80"),
        ];
        await using TestServer server = await StartAsync();

        foreach ((string host, string origin, string expected) in cases)
        {
            Assert.Equal((host, origin, expected), (host, origin, await SendAsync(server, host, origin)));
        }
    }

    [Theory]
    [InlineData("cors", "http://etcd.example:2379")]
    [InlineData("cors", "https://a.example:443, https://ETCD.example:443")]
    [InlineData("cors", "*")]
    [InlineData("host-whitelist", "etcd.example")]
    public async Task A_host_name_is_safe_once_a_flag_lists_it(string flag, string value)
    {
        await using TestServer server = await StartAsync(new() { [flag] = value });

        Assert.Equal(Served, await SendAsync(server, "etcd.example:2379", "http://etcd.example:2379"));
    }

    [Fact]
    public async Task A_balancer_that_changes_the_host_can_forward_it_but_that_makes_no_name_safe()
    {
        await using TestServer server = await StartAsync();
        (string, string) forwarded = ("X-Forwarded-Host", "a.example"), same = ("Sec-Fetch-Site", "same-origin");

        foreach ((string, string) header in ((string, string)[])[forwarded, same])
        {
            Assert.Equal(Served, await SendAsync(server, "10.0.0.1:2379", "https://a.example", header));
            Assert.Equal("--cors=http://a.example:80", await SendAsync(server, "10.0.0.1:2379", "http://a.example", header));
        }
    }

    [Fact]
    public async Task A_refused_preflight_has_the_advice_too()
    {
        await using TestServer server = await StartAsync();

        Assert.Equal("--cors=https://a.example:443",
            await SendAsync(server, "localhost", "https://a.example", method: HttpMethod.Options));
    }

    [Fact]
    public async Task A_WebSocket_library_may_call_any_name_but_a_browser_may_not()
    {
        (string Origin, string? Header, string? Value, bool IsServed)[] cases =
        [
            ("http://any.example:2379", null, null, true),
            ("ws://any.example:2379/v3/watch", "User-Agent", "library/1.0", true),
            ("http://any.example", null, null, true),
            ("http://other.example:2379", null, null, false),
            ("http://any.example:2379", "User-Agent", "Mozilla/5.0", false),
            ("http://any.example:2379", "Accept-Language", "en", false),
        ];
        await using TestServer server = await StartAsync();

        foreach ((string origin, string? header, string? value, bool isServed) in cases)
        {
            using var socket = new ClientWebSocket { Options = { CollectHttpResponseDetails = true } };
            socket.Options.SetRequestHeader("Origin", origin);
            socket.Options.SetRequestHeader(header ?? "Accept", value ?? "*/*");
            await Record.ExceptionAsync(() =>
                socket.ConnectAsync(new Uri("ws://any.example:2379/v3/watch"), server.Http1, CancellationToken.None));

            Assert.Equal((origin, header, isServed ? 101 : 403), (origin, header, (int)socket.HttpStatusCode));
        }
    }

    [Fact]
    public async Task The_peer_port_serves_no_browser_even_if_all_origins_are_allowed()
    {
        var place = Place.Find();
        string peer = $"http://{place.Address}:{place.PeerPort}";
        DirectoryInfo directory = Directory.CreateTempSubdirectory("quorate-origin-");
        using var http = new HttpClient();
        await using (await RunningServer.StartAsync(directory.FullName, place, "--auto-tls", "--cors=*",
            $"--listen-peer-urls={peer}", $"--initial-advertise-peer-urls={peer}"))
        {
            Assert.Equal(HttpStatusCode.OK, await GetAsync("User-Agent", "Go-http-client/1.1"));
            Assert.Equal(HttpStatusCode.Forbidden, await GetAsync("Origin", peer));
            Assert.Equal(HttpStatusCode.Forbidden, await GetAsync("User-Agent", "Mozilla/5.0"));
            Assert.Equal(HttpStatusCode.Forbidden, await GetAsync("Accept-Language", ""));
        }

        directory.Delete(recursive: true);

        async Task<HttpStatusCode> GetAsync(string header, string value)
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, $"{peer}/members");
            request.Headers.TryAddWithoutValidation(header, value);
            using HttpResponseMessage response = await http.SendAsync(request);
            return response.StatusCode;
        }
    }

    private static Task<TestServer> StartAsync(Dictionary<string, string>? flags = null)
    {
        ApiOptions api = ComponentOptionsFactory.ForApi(new EtcdOptions(flags));
        string[] peers = ["http://peers.example:2380"];
        return TestServer.StartAsync(options => options with
        {
            ClientUrls = ["http://clients.example:2379"],
            PeerUrls = peers,
            InitialCluster = [(options.Name, peers)],
        }, api);
    }

    /// <summary>Returns <see cref="Served"/>, or the flag that the refusal advises.</summary>
    private static async Task<string> SendAsync(TestServer server, string host, string origin,
        (string Name, string Value)? header = null, HttpMethod? method = null)
    {
        using var request = new HttpRequestMessage(method ?? HttpMethod.Post, "/v3/kv/range")
        {
            Headers = { Host = host },
            Content = new StringContent("""{"key":"YQ=="}"""),
        };
        if (origin.Length > 0)
        {
            request.Headers.Add("Origin", origin);
        }

        if (header is var (name, value))
        {
            request.Headers.Add(name, value);
        }

        using HttpResponseMessage response = await server.Http.SendAsync(request);
        if (response.IsSuccessStatusCode)
        {
            return Served;
        }

        Assert.Equal(HttpStatusCode.Forbidden, response.StatusCode);
        Assert.False(response.Headers.Contains("Access-Control-Allow-Origin"));
        return (await response.Content.ReadAsStringAsync()).Split(' ').Single(word => word.StartsWith('-'));
    }
}
