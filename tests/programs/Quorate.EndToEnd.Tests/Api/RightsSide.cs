using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.EndToEnd.Tests.Api;

/// <summary>A server with auth enabled, and the tokens of its test users.</summary>
internal sealed class RightsSide : IDisposable
{
    private static readonly JsonFormatter s_formatter = new(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));

    private static readonly Marshaller<byte[]> s_bytes = Marshallers.Create(bytes => bytes, bytes => bytes);

    private readonly GrpcChannel _channel;
    private readonly HttpClient _http;
    private readonly Connection _calls;
    private readonly Dictionary<string, string> _tokens = [];

    public RightsSide(ClusterMember member)
    {
        _channel = GrpcChannel.ForAddress(member.Host.ClientUrl, new GrpcChannelOptions { MaxReceiveMessageSize = null });
        _http = new HttpClient { BaseAddress = new Uri(member.Host.ClientUrl) };
        _calls = new Connection(member);
    }

    public void Dispose()
    {
        _calls.Dispose();
        _http.Dispose();
        _channel.Dispose();
    }

    /// <summary>
    /// Creates the users and enables auth. Besides root, there is a user with permission for the keys from k to l, one
    /// without a role, one that is deleted after logging in, and one whose password changes after logging in.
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
        await _calls.Auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = "keys", Perm = range });
        foreach ((string user, string? role) in ((string, string?)[])[("root", "root"), ("keys", "keys"), ("none", null),
            ("deleted", "root"), ("old", "root")])
        {
            await _calls.Auth.UserAddAsync(new AuthUserAddRequest { Name = user, Password = "p", Options = new() });
            if (role is not null)
            {
                await _calls.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = user, Role = role });
            }
        }

        await _calls.Cluster.MemberAddAsync(new MemberAddRequest { PeerURLs = { "http://127.0.0.1:8" }, IsLearner = true });
        await _calls.Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = RightsTable.Lease, TTL = 600 });
        await _calls.Auth.AuthEnableAsync(new AuthEnableRequest());
        await LogInAsync("deleted");
        await LogInAsync("old");
        await LogInAsync("root");
        await _calls.Auth.UserDeleteAsync(new AuthUserDeleteRequest { Name = "deleted" }, As("root"));
        await LogInAsync("root");
        await _calls.Auth.UserChangePasswordAsync(new AuthUserChangePasswordRequest { Name = "old", Password = "q" }, As("root"));
        await LogInAsync("root");
        await LogInAsync("keys");
        await LogInAsync("none");
    }

    /// <summary>
    /// Sends a request over gRPC, and then to each JSON gateway path of the same RPC. Returns the gRPC result: "ok", or the
    /// error's code and message. Gateway results that differ from the gRPC result are appended.
    /// </summary>
    public async Task<string> AskAsync(string caller, string method, IMessage request)
    {
        string answer = await CallAsync(caller, method, request);
        foreach (string path in RpcMethod.All.GetValueOrDefault($"/{method}")?.Paths ?? [])
        {
            string other = await PostAsync(caller, path, request);
            answer = other == answer ? answer : $"{answer}; {path}: {other}";
        }

        return answer;
    }

    private async Task<string> CallAsync(string caller, string method, IMessage request)
    {
        string[] names = method.Split('/');
        var kind = new Method<byte[], byte[]>(MethodType.DuplexStreaming, names[0], names[1], s_bytes, s_bytes);
        using AsyncDuplexStreamingCall<byte[], byte[]> call = _channel.CreateCallInvoker().AsyncDuplexStreamingCall(kind, null,
            new CallOptions(As(caller), Connection.Within(20)));
        try
        {
            await call.RequestStream.WriteAsync(request.ToByteArray());
            if (request is not WatchRequest)
            {
                await call.RequestStream.CompleteAsync();
            }

            bool isAnswered = await call.ResponseStream.MoveNext(CancellationToken.None);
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
        string text = await reader.ReadLineAsync() ?? "{}";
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
