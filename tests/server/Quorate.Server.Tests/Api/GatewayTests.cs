using System.Net;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Gateway;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Tests.Api;

/// <summary>The JSON gateway over HTTP/1.1 (spec 01 §5, §9).</summary>
public sealed class GatewayTests : IAsyncLifetime
{
    private TestServer _server = null!;

    public async ValueTask InitializeAsync() => _server = await TestServer.StartAsync();

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task The_gateway_encodes_JSON_responses_as_etcd_does()
    {
        // Some base64 encoders insert line breaks, including one at the end.
        await PostAsync("/v3/kv/put", """{"key":"YQ==\n","value":"M\r\nw"}""");
        string header = $"\"cluster_id\":\"{_server.Member.ClusterId}\",\"member_id\":\"{_server.Member.Id}\","
            + $"\"revision\":\"2\",\"raft_term\":\"{_server.Member.Term}\"";
        Assert.Equal($$$"""{"header":{{{{header}}}},"kvs":"""
            + """[{"key":"YQ==","create_revision":"2","mod_revision":"2","version":"1","value":"Mw=="}],"count":"1"}""",
            await PostAsync("/v3/kv/range", """{"key":"YQ=="}"""));
        Assert.Equal($$$"""{"header":{{{{header}}}}}""", await PostAsync("/v3/kv/range", """{"key":"eg"}"""));
    }

    [Fact]
    public async Task A_large_range_response_is_flushed_in_small_pieces()
    {
        const int Count = 60, Size = 100_000, Most = 300_000;
        for (int number = 0; number < Count; number++)
        {
            await _server.Keys.PutAsync(new PutRequest
            {
                Key = Calls.Bytes($"{number:d2}"),
                Value = ByteString.CopyFrom(new byte[Size])
            });
        }

        var context = new ServiceContext(_server.Member, new ApiOptions());
        var gateway = new JsonGateway(new GrpcServices(context), context, _server.Metrics);
        var http = new DefaultHttpContext();
        using var taken = new PieceStream();
        http.Request.Method = "POST";
        http.Request.Body = new MemoryStream("{\"key\":\"AA==\",\"range_end\":\"AA==\"}"u8.ToArray());
        http.Response.Body = taken;
        Assert.True(await gateway.TryHandleAsync(http, "/v3/kv/range"));
        Assert.InRange(taken.Largest, 1, Most);
        using var list = JsonDocument.Parse(taken.ToArray());
        Assert.Equal(Enumerable.Range(0, Count).Select(number => $"{number:d2}"),
            list.RootElement.GetProperty("kvs").EnumerateArray()
            .Select(pair => Encoding.UTF8.GetString(pair.GetProperty("key").GetBytesFromBase64())));
    }

    /// <summary>Also checks that the gateway ignores unknown enum names, null values and text after the JSON object.</summary>
    [Theory]
    [InlineData("""{"key":"AA==","rangeEnd":"AA==","limit":1,"sort_order":2,"sort_target":"MOD"}""", "b")]
    [InlineData("""{"key":"AA==","range_end":"AA==","limit":"1","sortOrder":"ASCEND","sort_target":3,"unknown":{"x":[1,2]}}""",
        "a")]
    [InlineData("""{"key":"AA==","range_end":"AA==","limit":1,"sort_order":"NO_SUCH_ORDER","revision":null} trailing""", "a")]
    [InlineData("""{"key":"AA==","range_end":"AA==","limit":"1.0","revision":"-0","max_mod_revision":"1e2"}""", "a")]
    public async Task The_gateway_accepts_camel_case_field_names_quoted_numbers_and_numeric_enums(string json, string expected)
    {
        await PostAsync("/v3/kv/put", """{"key":"YQ"}""");
        await PostAsync("/v3beta/kv/put", """{"key":"Yg"}""");
        using JsonDocument answer = JsonDocument.Parse(await PostAsync("/v3/kv/range", json));
        Assert.Equal(expected,
            Encoding.UTF8.GetString(answer.RootElement.GetProperty("kvs")[0].GetProperty("key").GetBytesFromBase64()));
        Assert.True(answer.RootElement.GetProperty("more").GetBoolean());
        Assert.Equal("2", answer.RootElement.GetProperty("count").GetString());
    }

    [Theory]
    [InlineData("/v3/kv/range", "", 400,
        """{"error":"etcdserver: key is not provided","code":3,"message":"etcdserver: key is not provided"}""")]
    [InlineData("/v3/lease/revoke", """{"ID":"999"}""", 404,
        """{"error":"etcdserver: requested lease not found","code":5,"message":"etcdserver: requested lease not found"}""")]
    [InlineData("/v3/kv/lease/revoke", """{"ID":999}""", 404,
        """{"error":"etcdserver: requested lease not found","code":5,"message":"etcdserver: requested lease not found"}""")]
    [InlineData("/v3/kv/compaction", """{"revision":"100"}""", 400,
        """{"error":"etcdserver: mvcc: required revision is a future revision","code":11"""
        + ""","message":"etcdserver: mvcc: required revision is a future revision"}""")]
    [InlineData("/v3/auth/authenticate", """{"name":"x"}""", 400,
        """{"error":"etcdserver: authentication is not enabled","code":9"""
        + ""","message":"etcdserver: authentication is not enabled"}""")]
    [InlineData("/v3/kv/range", """{"key":""", 400, """{"error":"unexpected EOF","code":3,"message":"unexpected EOF"}""")]
    [InlineData("/v3/lock/unlock", "{}", 500,
        """{"error":"etcdserver: key is not provided","code":2,"message":"etcdserver: key is not provided"}""")]
    [InlineData("/v3/election/proclaim", "{}", 500,
        """{"error":"\"leader\" field must be provided","code":2,"message":"\"leader\" field must be provided"}""")]
    [InlineData("/v3/nope", "{}", 404, """{"error":"Not Found","code":5,"message":"Not Found"}""")]
    [InlineData("/v3/kv/range/", "{}", 404, """{"error":"Not Found","code":5,"message":"Not Found"}""")]
    [InlineData("/v3alpha/kv/range", "{}", 404, "404 page not found\n")]
    public async Task The_JSON_gateway_returns_errors_with_the_HTTP_status_of_etcd_and_the_fields_of_all_its_versions(
        string path, string json, int status, string body)
    {
        using HttpResponseMessage response = await _server.Http.PostAsync(path, new StringContent(json));
        Assert.Equal(status, (int)response.StatusCode);
        Assert.Equal(body, await response.Content.ReadAsStringAsync());
    }

    [Theory]
    [InlineData("""{"key":"!!"}""")]
    [InlineData("""{"key":5}""")]
    [InlineData("""{"key":"YQ","limit":"many"}""")]
    [InlineData("""{"key":"YQ","limit":1.5}""")]
    [InlineData("""{"key":"YQ","serializable":"true"}""")]
    [InlineData("[]")]
    [InlineData("null")]
    [InlineData("""{"key":"YQ","limit":" 1"}""")]
    [InlineData("""{"key":"YQ","limit":"01"}""")]
    [InlineData("""{"key":"YQ","limit":"-01"}""")]
    [InlineData("""{"key":"YQ","limit":"+1"}""")]
    [InlineData("""{"key":"YQ","limit":""}""")]
    [InlineData("""{"key":"YQ","key":"Yg"}""")]
    [InlineData("""{"key":"YQ","range_end":"Yg","rangeEnd":"Yg"}""")]
    public async Task JSON_that_does_not_match_the_request_type_is_rejected(string json)
    {
        using HttpResponseMessage response = await _server.Http.PostAsync("/v3/kv/range", new StringContent(json));
        Assert.Equal(HttpStatusCode.BadRequest, response.StatusCode);
        Assert.Contains(""","code":3,""", await response.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task A_request_that_sets_two_fields_of_a_oneof_is_rejected()
    {
        const string Txn = "/v3/kv/txn";
        using HttpResponseMessage response = await _server.Http.PostAsync(Txn, new StringContent(
            """{"success":[{"request_put":{"key":"YQ"},"request_range":{"key":"YQ"}}]}"""));
        Assert.Equal(HttpStatusCode.BadRequest, response.StatusCode);
        Assert.EndsWith("\"succeeded\":true}", await PostAsync(Txn, """{"compare":[{"key":"YQ","value":null,"version":0}]}"""));
    }

    [Fact]
    public async Task The_JSON_gateway_answers_a_GET_request_with_501_Not_Implemented()
    {
        using HttpResponseMessage response = await _server.Http.GetAsync("/v3/kv/range");
        Assert.Equal(501, (int)response.StatusCode);
        Assert.Equal("""{"error":"Method Not Allowed","code":12,"message":"Method Not Allowed"}""",
            await response.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task Two_lease_keepalive_requests_in_one_body_get_one_response_line_each()
    {
        await PostAsync("/v3/lease/grant", """{"TTL":100,"ID":555}""");
        string answer = await PostAsync("/v3/lease/keepalive", """{"ID":"555"}{"ID":"556"}""");
        string[] lines = answer.Split('\n');
        Assert.Equal(3, lines.Length);
        Assert.EndsWith(",\"ID\":\"555\",\"TTL\":\"100\"}}", lines[0]);
        Assert.EndsWith(",\"ID\":\"556\"}}", lines[1]);
        using HttpResponseMessage none = await _server.Http.PostAsync("/v3/lease/keepalive", new StringContent("{nonsense"));
        Assert.Equal((HttpStatusCode.OK, ""), (none.StatusCode, await none.Content.ReadAsStringAsync()));
        using HttpResponseMessage snapshot = await _server.Http.PostAsync("/v3/maintenance/snapshot",
            new StringContent("{nonsense"));
        Assert.Equal(HttpStatusCode.BadRequest, snapshot.StatusCode);
    }

    [Fact]
    public async Task A_watch_streams_each_response_immediately_as_one_line()
    {
        await PostAsync("/v3/kv/put", """{"key":"YQ","value":"Mw"}""");
        using var request = new HttpRequestMessage(HttpMethod.Post, "/v3/watch")
        {
            Content = new StringContent("""{"create_request":{"key":"YQ==","start_revision":"2"}}"""),
        };
        using HttpResponseMessage response = await _server.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        Assert.Equal("application/grpc", response.Headers.GetValues("Grpc-Metadata-Content-Type").Single());
        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync());
        Assert.EndsWith("\"created\":true}}", await reader.ReadLineAsync());
        Assert.EndsWith("""
            "events":[{"kv":{"key":"YQ==","create_revision":"2","mod_revision":"2","version":"1","value":"Mw=="}}]}}
            """.Trim(), await reader.ReadLineAsync());
        await PostAsync("/v3/kv/deleterange", """{"key":"YQ"}""");
        Assert.EndsWith("""
            "events":[{"type":"DELETE","kv":{"key":"YQ==","mod_revision":"3"}}]}}
            """.Trim(), await reader.ReadLineAsync());
    }

    [Fact]
    public async Task A_single_WebSocket_carries_multiple_watch_requests_and_their_responses()
    {
        using ClientWebSocket socket = await ConnectAsync("/v3/watch");
        await SendAsync(socket, """{"create_request":{"key":"YQ=="}}""");
        Assert.EndsWith("\"created\":true}}", await ReceiveAsync(socket));
        await SendAsync(socket, """{"create_request":{"key":"Yg=="}}""");
        Assert.EndsWith("\"watch_id\":\"1\",\"created\":true}}", await ReceiveAsync(socket));
        string value = Convert.ToBase64String(new byte[200_000]);
        await PostAsync("/v3/kv/put", $$"""{"key":"YQ","value":"{{value}}"}""");
        Assert.EndsWith($"\"value\":\"{value}\"}}}}]}}}}", await ReceiveAsync(socket));
        await socket.CloseAsync(WebSocketCloseStatus.NormalClosure, null, default);
        Assert.Equal(WebSocketState.Closed, socket.State);
    }

    /// <summary>The server closes the WebSocket after the single response.</summary>
    [Fact]
    public async Task A_unary_call_over_a_WebSocket_takes_its_auth_token_from_the_subprotocol()
    {
        string token = await EnableAuthAsync();
        using ClientWebSocket anonymous = await ConnectAsync("/v3/kv/range"),
            root = await ConnectAsync("/v3/kv/range", "Bearer", token);
        await SendAsync(anonymous, """{"key":"YQ"}""");
        Assert.Equal("""{"error":"etcdserver: user name is empty","code":3,"message":"etcdserver: user name is empty"}""",
            await ReceiveAsync(anonymous));
        await SendAsync(root, """{"key":"YQ"}""");
        Assert.StartsWith("""{"header":{""", await ReceiveAsync(root));
        Assert.Equal("", await ReceiveAsync(root));
        Assert.Equal((WebSocketCloseStatus.NormalClosure, "Bearer"), (root.CloseStatus, root.SubProtocol));
    }

    [Fact]
    public async Task A_streaming_call_returns_an_HTTP_error_status_if_it_fails_before_its_first_response()
    {
        await EnableAuthAsync();
        using HttpResponseMessage response =
            await _server.Http.PostAsync("/v3/lease/keepalive", new StringContent("""{"ID":"1"}"""));
        Assert.Equal(400, (int)response.StatusCode);
        Assert.Equal("{\"error\":{\"code\":3,\"message\":\"etcdserver: user name is empty\","
            + "\"grpc_code\":3,\"http_code\":400,\"http_status\":\"Bad Request\"}}\n",
            await response.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task An_auth_token_is_accepted_in_the_Authorization_header_and_in_Grpc_Metadata_headers()
    {
        string token = await EnableAuthAsync();
        (string Name, string Value)[] forms =
            [("Authorization", token), ("Authorization", $"Bearer {token}"), ("Grpc-Metadata-Token", token),
                ("Grpc-Metadata-Authorization", token)];
        foreach ((string name, string value) in forms)
        {
            Assert.Equal(200, await StatusAsync(name, value));
        }

        Assert.Equal(401, await StatusAsync("Authorization", "nonsense"));
        Assert.Equal(400, await StatusAsync("X-Nothing", token));
    }

    /// <summary>A timeout of zero is valid and means no timeout.</summary>
    [Fact]
    public async Task The_JSON_gateway_rejects_a_malformed_Grpc_Timeout_header()
    {
        using HttpResponseMessage malformed = await SendAsync("/v3/kv/range", """{"key":"YQ"}""", "Grpc-Timeout", "zz");
        Assert.Equal("""{"error":"invalid grpc-timeout: zz","code":3,"message":"invalid grpc-timeout: zz"}""",
            await malformed.Content.ReadAsStringAsync());
        using HttpResponseMessage fine = await SendAsync("/v3/kv/range", """{"key":"YQ"}""", "Grpc-Timeout", "0S");
        Assert.Equal(200, (int)fine.StatusCode);
    }

    [Fact]
    public async Task An_OPTIONS_request_returns_the_CORS_headers_of_etcd_if_all_origins_are_allowed()
    {
        await using TestServer open = await TestServer.StartAsync(api: new() { CorsOrigins = ["*"] });
        using HttpResponseMessage response =
            await open.Http.SendAsync(new HttpRequestMessage(HttpMethod.Options, "/v3/kv/range"));
        Assert.Equal(200, (int)response.StatusCode);
        Assert.Equal("", await response.Content.ReadAsStringAsync());
        Assert.Equal("*", response.Headers.GetValues("Access-Control-Allow-Origin").Single());
        Assert.Equal("POST, GET, OPTIONS, PUT, DELETE",
            string.Join(", ", response.Headers.GetValues("Access-Control-Allow-Methods")));
        Assert.Equal("accept, content-type, authorization",
            string.Join(", ", response.Headers.GetValues("Access-Control-Allow-Headers")));
    }

    [Fact]
    public async Task The_gateway_recognizes_every_path_in_the_table_of_methods()
    {
        foreach (string path in RpcMethod.All.Values.SelectMany(method => method.Paths))
        {
            using HttpResponseMessage response = await _server.Http.GetAsync(path);
            Assert.Equal(501, (int)response.StatusCode);
        }
    }

    [Theory]
    [InlineData("/v3/cluster/member/list", 400, """{"error":"etcdserver: user name is empty",""", "use_proxies: true")]
    [InlineData("/v2/machines", 404, "404 page not found\n", "`etcd3` instead of `etcd`")]
    public async Task A_request_that_only_older_etcd_serves_gets_a_remedy_which_is_logged_once(
        string path, int status, string start, string remedy)
    {
        await EnableAuthAsync();
        for (int attempt = 0; attempt < 3; attempt++)
        {
            using HttpResponseMessage response = await SendAsync(path, "{}", "User-Agent", "Patroni/3.0.2");
            Assert.Equal(status, (int)response.StatusCode);
            Assert.StartsWith(start, await response.Content.ReadAsStringAsync());
            Assert.Contains(remedy, await response.Content.ReadAsStringAsync());
        }

        string fields = string.Join(' ', Assert.Single(_server.Lines, line => line.Message.Contains("refused")).Fields);
        Assert.Contains(remedy, fields);
        Assert.Contains("Patroni/3.0.2", fields);
    }

    private async Task<ClientWebSocket> ConnectAsync(string path, params string[] protocols)
    {
        var socket = new ClientWebSocket();
        Array.ForEach(protocols, socket.Options.AddSubProtocol);
        await socket.ConnectAsync(new Uri($"ws://localhost{path}"), _server.Http1, default);
        return socket;
    }

    private static Task SendAsync(ClientWebSocket socket, string text) =>
        socket.SendAsync(Encoding.UTF8.GetBytes(text), WebSocketMessageType.Text, endOfMessage: true, default);

    /// <summary>Receives the next message. Returns an empty string when the server closes the WebSocket.</summary>
    private static async Task<string> ReceiveAsync(ClientWebSocket socket)
    {
        var text = new MemoryStream();
        byte[] buffer = new byte[64 * 1024];
        WebSocketReceiveResult piece;
        do
        {
            piece = await socket.ReceiveAsync(buffer, default);
            text.Write(buffer, 0, piece.Count);
        }
        while (!piece.EndOfMessage);
        return Encoding.UTF8.GetString(text.ToArray());
    }

    private async Task<string> EnableAuthAsync()
    {
        await PostAsync("/v3/auth/user/add", """{"name":"root","password":"p"}""");
        await PostAsync("/v3/auth/user/grant", """{"user":"root","role":"root"}""");
        await PostAsync("/v3/auth/enable", "{}");
        using JsonDocument answer =
            JsonDocument.Parse(await PostAsync("/v3/auth/authenticate", """{"name":"root","password":"p"}"""));
        return answer.RootElement.GetProperty("token").GetString()!;
    }

    private async Task<int> StatusAsync(string header, string value)
    {
        using HttpResponseMessage response = await SendAsync("/v3/kv/range", """{"key":"YQ"}""", header, value);
        return (int)response.StatusCode;
    }

    private async Task<HttpResponseMessage> SendAsync(string path, string json, string header, string value)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, path) { Content = new StringContent(json) };
        request.Headers.TryAddWithoutValidation(header, value);
        return await _server.Http.SendAsync(request);
    }

    private async Task<string> PostAsync(string path, string json)
    {
        using HttpResponseMessage response = await _server.Http.PostAsync(path, new StringContent(json));
        Assert.Equal(200, (int)response.StatusCode);
        Assert.Equal("application/json", response.Content.Headers.ContentType?.MediaType);
        return await response.Content.ReadAsStringAsync();
    }

    /// <summary>
    /// Records the largest number of bytes written between two flushes. Only a flush makes the server wait for a slow client.
    /// </summary>
    private sealed class PieceStream : MemoryStream
    {
        private long _flushed;

        public long Largest { get; private set; }

        public override Task FlushAsync(CancellationToken cancellationToken)
        {
            Largest = Math.Max(Largest, Length - _flushed);
            _flushed = Length;
            return Task.CompletedTask;
        }
    }
}
