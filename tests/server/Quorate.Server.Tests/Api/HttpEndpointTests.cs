using System.Net;
using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Endpoints;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>
/// Tests the HTTP endpoints for health and version, and the checks of the Host and Origin headers (spec 03 §8).
/// </summary>
public sealed class HttpEndpointTests
{
    [Fact]
    public async Task A_healthy_member_answers_like_etcd_on_the_version_health_and_debug_endpoints()
    {
        await using TestServer server = await TestServer.StartAsync();
        Assert.Equal((200, """{"etcdserver":"3.7.5","etcdcluster":"3.7.0","storage":"3.7.0"}"""),
            await GetAsync(server, "/version"));
        Assert.Equal((200, """{"health":"true","reason":""}"""), await GetAsync(server, "/health"));
        Assert.Equal((200, "ok\n"), await GetAsync(server, "/livez"));
        Assert.Equal((200, "[+]serializable_read ok\n[+]progress ok\nok\n"), await GetAsync(server, "/livez?verbose"));
        Assert.Equal((200, "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\n"
            + "[+]disk ok\n[+]log_output ok\n[+]progress ok\nok\n"),
            await GetAsync(server, "/readyz?verbose"));
        Assert.Equal((200, "ok\n"), await GetAsync(server, "/readyz/linearizable_read"));
        foreach (string path in (string[])["/readyz/nope", "/readyz/", "/nope", "/", "/livez/data_corruption"])
        {
            Assert.Equal(404, (await GetAsync(server, path)).Status);
        }

        using JsonDocument variables = JsonDocument.Parse((await GetAsync(server, "/debug/vars")).Body);
        JsonElement status = variables.RootElement.GetProperty("raft.status");
        string id = server.Member.Id.ToString("x");
        ulong index = status.GetProperty("commit").GetUInt64();
        Assert.Equal($$$"""
            {"id":"{{{id}}}","term":{{{server.Member.Term}}},"vote":"{{{id}}}","commit":{{{index}}},"lead":"{{{id}}}","raftState":"StateLeader",
            "applied":{{{index}}},"progress":{"{{{id}}}":{"match":{{{index}}},"next":{{{index + 1}}},"state":"StateReplicate"}},
            "leadtransferee":"0"}
            """.ReplaceLineEndings(""), status.GetRawText());
    }

    [Fact]
    public async Task A_host_name_with_malformed_Punycode_is_served()
    {
        await using TestServer server = await TestServer.StartAsync();
        using var request = new HttpRequestMessage(HttpMethod.Get, "/version");
        request.Headers.TryAddWithoutValidation("Host", "xn--");
        using HttpResponseMessage response = await server.Http.SendAsync(request);
        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
    }

    [Fact]
    public async Task Health_and_version_endpoints_accept_only_GET()
    {
        await using TestServer server = await TestServer.StartAsync();
        foreach (string path in (string[])["/version", "/health", "/livez", "/readyz/non_learner"])
        {
            foreach (HttpMethod method in (HttpMethod[])[HttpMethod.Head, HttpMethod.Post])
            {
                using HttpResponseMessage response = await server.Http.SendAsync(new HttpRequestMessage(method, path));
                Assert.Equal(HttpStatusCode.MethodNotAllowed, response.StatusCode);
                Assert.Equal("GET", response.Content.Headers.Allow.Single());
            }
        }

        using HttpResponseMessage unknown = await server.Http.PostAsync("/livez/nope", null);
        Assert.Equal(HttpStatusCode.NotFound, unknown.StatusCode);
    }

    [Fact]
    public async Task Repeated_slashes_in_the_path_of_an_HTTP_request_are_ignored()
    {
        await using TestServer server = await TestServer.StartAsync();
        Assert.Equal((200, "[+]serializable_read ok\nok\n"), await GetAsync(server, "/livez///serializable_read?verbose"));
        using HttpResponseMessage put = await server.Http.PostAsync("/v3//kv/put", new StringContent("""{"key":"YQ"}"""));
        Assert.Equal(HttpStatusCode.OK, put.StatusCode);
    }

    [Fact]
    public async Task An_active_alarm_fails_the_health_check_unless_the_exclude_parameter_names_the_alarm()
    {
        await using TestServer server = await TestServer.StartAsync();
        var maintenance = new Maintenance.MaintenanceClient(server.Channel);
        maintenance.Alarm(new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate,
            Alarm = AlarmType.Nospace,
            MemberID = 7
        });
        Assert.Equal((503, "{\"health\":\"false\",\"reason\":\"ALARM NOSPACE\"}\n"), await GetAsync(server, "/health"));
        Assert.Equal(200, (await GetAsync(server, "/health?exclude=NOSPACE")).Status);
        Assert.Equal(503, (await GetAsync(server, "/health?exclude=nospace")).Status);
        Assert.Equal((200, "ok\n"), await GetAsync(server, "/readyz"));
        maintenance.Alarm(new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate,
            Alarm = AlarmType.Corrupt,
            MemberID = 7
        });
        Assert.Equal(200, (await GetAsync(server, "/health?exclude=NOSPACE&exclude=CORRUPT")).Status);
        (int status, string body) = await GetAsync(server, "/readyz");
        Assert.Equal(503, status);
        Assert.Equal("[-]data_corruption failed: alarm activated: CORRUPT\n[+]serializable_read ok\n"
            + "[+]linearizable_read ok\n[+]non_learner ok\n"
            + "[+]disk ok\n[+]log_output ok\n[+]progress ok\n\n", body);
        Assert.Equal((200, "[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\n"
            + "[+]disk ok\n[+]log_output ok\n[+]progress ok\nok\n"),
            await GetAsync(server, "/readyz?exclude=data_corruption&verbose"));
        Assert.Equal((200, "ok\n"), await GetAsync(server, "/livez?exclude=unknown"));
        lock (server.Lines)
        {
            Assert.Contains(server.Lines, line => line.Message == "some health checks cannot be excluded");
        }
    }

    [Fact]
    public async Task An_HTTP_request_is_rejected_if_its_Host_or_Origin_header_is_not_allowed()
    {
        var options = new ApiOptions { HostWhitelist = ["good"], CorsOrigins = ["http://a.example:80"] };
        await using TestServer server = await TestServer.StartAsync(api: options);
        (int status, string body) = await GetAsync(server, "/health");
        Assert.Equal(421, status);
        Assert.Contains("etcd received your request, but the Host header was unrecognized.", body);
        Assert.Contains("--host-whitelist \"localhost\"", body);
        Assert.Equal(371, body.Length - "localhost".Length + "127.0.0.1".Length);

        // Browsers omit the default port from an origin. Pages served by the member itself are always allowed.
        foreach ((string origin, bool isAllowed, bool isListed) in ((string, bool, bool)[])[("http://a.example:80", true, true),
            ("http://a.example", true, true), ("http://good:2379", true, false), ("https://a.example", false, false),
                ("null", false, false)])
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, "/health");
            request.Headers.Host = "good:2379";
            request.Headers.Add("Origin", origin);
            using HttpResponseMessage response = await server.Http.SendAsync(request);
            Assert.Equal(isAllowed ? 200 : 403, (int)response.StatusCode);
            Assert.Equal(isListed, response.Headers.TryGetValues("Access-Control-Allow-Origin", out IEnumerable<string>? allowed)
                && allowed.Single() == origin);
        }

        server.Keys.Put(new PutRequest { Key = Bytes("grpc is not affected") });
    }

    /// <summary>
    /// Browsers send a text/plain POST and a WebSocket handshake without a CORS preflight, so the server must check the origin.
    /// </summary>
    [Theory]
    [InlineData("*", "http://evil.example", 200)]
    [InlineData("", "http://evil.example", 403)]
    [InlineData("", "", 200)]
    [InlineData("http://a.example:80", "http://evil.example", 403)]
    [InlineData("http://a.example:80", "http://a.example", 200)]
    [InlineData("http://a.example:80", "", 200)]
    public async Task A_put_over_HTTP_is_rejected_if_the_cors_flag_does_not_allow_its_Origin_header(
        string cors, string origin, int expected)
    {
        await using TestServer server = await TestServer.StartAsync(api: cors == "" ? null : new() { CorsOrigins = [cors] });
        using var request = new HttpRequestMessage(HttpMethod.Post, "/v3/kv/put")
        {
            Content = new StringContent("""{"key":"aw==","value":"dg=="}""", Encoding.UTF8, "text/plain"),
        };
        if (origin.Length > 0)
        {
            request.Headers.Add("Origin", origin);
        }

        using HttpResponseMessage response = await server.Http.SendAsync(request);
        Assert.Equal(expected, (int)response.StatusCode);
        Assert.Equal(expected == 200 ? 1 : 0, (await server.Keys.RangeAsync(new RangeRequest { Key = Bytes("k") })).Count);

        using var socket = new ClientWebSocket();
        if (origin.Length > 0)
        {
            socket.Options.SetRequestHeader("Origin", origin);
        }

        Task connecting = socket.ConnectAsync(new Uri("ws://localhost/v3/watch"), server.Http1, CancellationToken.None);
        if (expected == 200)
        {
            await connecting;
        }
        else
        {
            await Assert.ThrowsAsync<WebSocketException>(() => connecting);
        }
    }

    [Theory]
    [InlineData("*", "https://evil.example", "cross-site", false)]
    [InlineData("*", "", "cross-site", false)]
    [InlineData("*", "", "", true)]
    [InlineData("*", "https://member:2379", "", true)]
    [InlineData("*", "https://reverse-proxy.example", "same-origin", true)]
    [InlineData("https://a.example:443", "https://a.example", "cross-site", true)]
    public async Task Only_own_and_listed_origins_may_use_a_client_certificate(
        string cors, string origin, string site, bool isAllowed)
    {
        await using TestServer server = await TestServer.StartAsync(api: new ApiOptions { CorsOrigins = [cors] });
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = new CertificateRequest("CN=operator", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        var context = new DefaultHttpContext
        {
            Connection = { ClientCertificate = certificate },
            Request = { Method = "POST", Scheme = "https", Host = new HostString("member:2379"), Path = "/v3/kv/put" },
        };
        context.Request.Headers.Origin = origin;
        context.Request.Headers["Sec-Fetch-Site"] = site;

        Assert.Equal(isAllowed, await HttpAccessCheck.PassAsync(context, server.Context));
        Assert.Equal(isAllowed ? 200 : 403, context.Response.StatusCode);
    }

    [Fact]
    public async Task A_member_that_emulates_etcd_3_5_returns_the_HTTP_and_gRPC_responses_of_that_version()
    {
        await using TestServer server = await TestServer.StartAsync(options =>
            options with { CompatVersion = new Version(3, 5) });
        Assert.Equal((200, """{"etcdserver":"3.5.37","etcdcluster":"3.5.0"}"""), await GetAsync(server, "/version"));
        using HttpResponseMessage wrong = await server.Http.GetAsync("/v3/kv/range");
        Assert.Equal((405, "Method Not Allowed"), ((int)wrong.StatusCode, await wrong.Content.ReadAsStringAsync()));
        using HttpResponseMessage failed = await server.Http.PostAsync("/v3/kv/range", new StringContent("{}"));
        Assert.Equal("""{"error":"etcdserver: key is not provided","code":3,"message":"etcdserver: key is not provided"}""",
            await failed.Content.ReadAsStringAsync());
        Assert.Equal((12, "unknown method RangeStream for service etcdserverpb.KV"),
            await FailureAsync(async () =>
                await server.Keys.RangeStream(new RangeRequest()).ResponseStream.MoveNext(CancellationToken.None)));
    }

    private static async Task<(int Status, string Body)> GetAsync(TestServer server, string path)
    {
        using HttpResponseMessage response = await server.Http.GetAsync(path);
        Assert.Equal(path == "/debug/vars", response.Headers.TransferEncodingChunked == true);
        return ((int)response.StatusCode, await response.Content.ReadAsStringAsync());
    }
}
