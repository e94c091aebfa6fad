using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.EndToEnd.Tests.Api;

/// <summary>Calls any method of a server, and keeps the tokens of its test users.</summary>
internal sealed class RightsSide : IDisposable
{
    private static readonly JsonFormatter s_formatter = new(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));

    private static readonly Marshaller<byte[]> s_bytes = Marshallers.Create(bytes => bytes, bytes => bytes);

    private readonly GrpcChannel _channel;
    private readonly HttpClient _http;
    private readonly Connection _calls;
    private readonly Dictionary<string, string> _tokens = [];

    public RightsSide(ClusterMember member, HttpMessageHandler? grpcHandler = null)
    {
        _channel = GrpcChannel.ForAddress(member.Host.ClientUrl,
            new GrpcChannelOptions { MaxReceiveMessageSize = null, HttpHandler = grpcHandler });
        _http = new HttpClient { BaseAddress = new Uri(member.Host.ClientUrl) };
        _calls = new Connection(member);
    }

    /// <summary>Whether each path of the gateway is also called over a WebSocket.</summary>
    public bool UsesWebSockets { get; init; }

    public void Dispose()
    {
        _calls.Dispose();
        _http.Dispose();
        _channel.Dispose();
    }

    /// <summary>
    /// Creates the users and enables auth. Besides root, there is a user with permission for the keys from k to l, one
    /// without a role, one that is deleted after logging in, an administrator and an ordinary user whose passwords change after
    /// logging in, one whose name is then given to a new user, and one for each reserved role.
    /// </summary>
    public async Task EnableAsync()
    {
        var range = new Permission
        {
            PermType = Permission.Types.Type.Readwrite,
            Key = ByteString.CopyFromUtf8("k"),
            RangeEnd = ByteString.CopyFromUtf8("l")
        };
        await _calls.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = "keys" });
        await _calls.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = "quorate-observer" });
        await _calls.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = "quorate-backup" });
        await _calls.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = "quorate-maintainer" });
        await _calls.Auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = "keys", Perm = range });
        foreach ((string user, string? role) in ((string, string?)[])[("root", "root"), ("keys", "keys"), ("none", null),
            ("deleted", "root"), ("old", "root"), ("oldKeys", "keys"), ("reused", "keys"), ("observer", "quorate-observer"),
            ("backup", "quorate-backup"), ("maintainer", "quorate-maintainer")])
        {
            await _calls.Auth.UserAddAsync(new AuthUserAddRequest { Name = user, Password = "p", Options = new() });
            if (role is not null)
            {
                await _calls.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = user, Role = role });
            }
        }

        await _calls.Cluster.MemberAddAsync(new MemberAddRequest { PeerURLs = { "http://127.0.0.1:8" }, IsLearner = true });
        await _calls.Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = RightsTable.Lease, TTL = 600 });

        // Observe responds only once the election has a leader. This is the key of the table's campaigns, which continue it.
        await _calls.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("kk/1000") });
        await _calls.Auth.AuthEnableAsync(new AuthEnableRequest());
        await LogInAsync("deleted");
        await LogInAsync("old");
        await LogInAsync("oldKeys");
        await LogInAsync("reused");
        await LogInAsync("root");
        await _calls.Auth.UserChangePasswordAsync(new() { Name = "oldKeys", Password = "q" }, As("root"));
        await LogInAsync("root");
        await _calls.Auth.UserDeleteAsync(new() { Name = "reused" }, As("root"));
        await LogInAsync("root");
        await _calls.Auth.UserAddAsync(new() { Name = "reused", Password = "q", Options = new() }, As("root"));
        await LogInAsync("root");
        await _calls.Auth.UserGrantRoleAsync(new() { User = "reused", Role = "keys" }, As("root"));
        await LogInAsync("root");
        await _calls.Auth.UserDeleteAsync(new AuthUserDeleteRequest { Name = "deleted" }, As("root"));
        await LogInAsync("root");
        await _calls.Auth.UserChangePasswordAsync(new AuthUserChangePasswordRequest { Name = "old", Password = "q" }, As("root"));
        await LogInAsync("root");
        await LogInAsync("keys");
        await LogInAsync("none");
        await LogInAsync("observer");
        await LogInAsync("backup");
        await LogInAsync("maintainer");
    }

    /// <summary>
    /// Sends a request over gRPC, and then to each JSON gateway path of the same RPC. Returns the gRPC result: "ok", or the
    /// error's code and message. Gateway results that differ from the gRPC result are appended.
    /// </summary>
    public async Task<string> AskAsync(string caller, string method, IMessage request)
    {
        string answer = await CallAsync(As(caller), method, request);
        foreach (string path in RpcMethod.All.GetValueOrDefault($"/{method}")?.Paths ?? [])
        {
            string other = await PostAsync(caller, path, request);
            answer = other == answer ? answer : $"{answer}; {path}: {other}";
            if (UsesWebSockets && await SendAsync(caller, path, request) is var third && third != other)
            {
                answer = $"{answer}; WebSocket {path}: {third}";
            }
        }

        return answer;
    }

    /// <summary>Calls a route of the console. Returns "ok", the error, or the HTTP status of a failure.</summary>
    public async Task<string> AskConsoleAsync(string caller, string path, string? body)
    {
        ulong id = (await _calls.Maintenance.StatusAsync(new(), As("root"))).Header.MemberId;
        using var message = new HttpRequestMessage(body is null ? HttpMethod.Get : HttpMethod.Post, $"/quorate/{path}");
        message.Content = body is null ? null : new StringContent(body.Replace("{id}", $"{id}", StringComparison.Ordinal));
        message.Headers.TryAddWithoutValidation("Authorization", _tokens.GetValueOrDefault(caller));
        using HttpResponseMessage response = await _http.SendAsync(message);
        string last = (await response.Content.ReadAsStringAsync()).TrimEnd().Split('\n')[^1];
        return response.IsSuccessStatusCode ? OutcomeOf(last) : $"{response.StatusCode}";
    }

    /// <summary>Sends a request over gRPC alone, and waits for the first response.</summary>
    /// <param name="responded">If it is given, it is called at each response, and the call is followed to its end.</param>
    public async Task<string> CallAsync(Grpc.Core.Metadata headers, string method, IMessage request, Action? responded = null)
    {
        string[] names = method.Split('/');
        var kind = new Method<byte[], byte[]>(MethodType.DuplexStreaming, names[0], names[1], s_bytes, s_bytes);
        using AsyncDuplexStreamingCall<byte[], byte[]> call = _channel.CreateCallInvoker().AsyncDuplexStreamingCall(kind, null,
            new CallOptions(headers, Connection.Within(60)));
        try
        {
            // A refusal can overtake the request. Only the responses then have the true status.
            await call.RequestStream.WriteAsync(request.ToByteArray()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (request is not (WatchRequest or LeaseKeepAliveRequest))
            {
                await call.RequestStream.CompleteAsync();
            }

            bool isAnswered = await call.ResponseStream.MoveNext(CancellationToken.None);
            for (; isAnswered && responded is not null; isAnswered = await call.ResponseStream.MoveNext(CancellationToken.None))
            {
                responded();
            }

            return isAnswered && request is WatchRequest && WatchResponse.Parser.ParseFrom(
                call.ResponseStream.Current) is { Canceled: true } refusal
                ? refusal.CancelReason
                : "ok";
        }
        catch (RpcException error)
        {
            return $"{(int)error.StatusCode} {error.Status.Detail}";
        }
    }

    private async Task<string> PostAsync(string caller, string path, IMessage request)
    {
        using var message = new HttpRequestMessage(HttpMethod.Post,
            path)
        { Content = new StringContent(s_formatter.Format(request)) };
        if (_tokens.TryGetValue(caller, out string? token))
        {
            message.Headers.TryAddWithoutValidation("Authorization", token);
        }

        using HttpResponseMessage response = await _http.SendAsync(message, HttpCompletionOption.ResponseHeadersRead);
        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync());
        return OutcomeOf(await reader.ReadLineAsync() ?? "{}");
    }

    private async Task<string> SendAsync(string caller, string path, IMessage request)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var socket = new ClientWebSocket();
        string[] protocols = _tokens.TryGetValue(caller, out string? token) ? ["Bearer", token] : [];
        Array.ForEach(protocols, socket.Options.AddSubProtocol);
        await socket.ConnectAsync(new Uri($"ws://{_http.BaseAddress!.Authority}{path}"), limit.Token);
        await socket.SendAsync(Encoding.UTF8.GetBytes(s_formatter.Format(request)), WebSocketMessageType.Text, true, limit.Token);
        using var reader = new StreamReader(WebSocketStream.CreateReadableMessageStream(socket));
        return OutcomeOf(await reader.ReadToEndAsync(limit.Token));
    }

    private static string OutcomeOf(string text)
    {
        using JsonDocument document = JsonDocument.Parse(text);
        JsonElement body = document.RootElement;
        if (body.TryGetProperty("error", out JsonElement error) && error.ValueKind == JsonValueKind.Object)
        {
            body = error;
        }

        return body.TryGetProperty("result", out JsonElement result)
            && result.TryGetProperty("cancel_reason", out JsonElement reason)
            ? reason.GetString()!
            : body.TryGetProperty("message", out JsonElement told) && body.TryGetProperty("code", out JsonElement code)
            ? $"{code} {told}"
            : body.TryGetProperty("grpc_code", out JsonElement grpc) ? $"{grpc} {body.GetProperty("message")}"
            : "ok";
    }

    private Grpc.Core.Metadata As(string caller) => _tokens.TryGetValue(caller, out string? token)
        ? new Grpc.Core.Metadata { { "token", token } } : [];

    private async Task LogInAsync(string user) =>
        _tokens[user] = (await _calls.Auth.AuthenticateAsync(new AuthenticateRequest { Name = user, Password = "p" })).Token;
}
