using System.Net.Http.Headers;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Elections;

namespace Quorate.Server.Tests.Api;

/// <summary>
/// Calls every method of the API (spec 01 §2) over gRPC and, if it has a route, over JSON, and expects the same responses. The
/// calls run in order, and later ones depend on the effects of earlier ones.
/// </summary>
public sealed partial class ServiceTableTests : IAsyncLifetime
{
    private static readonly Dictionary<string, MethodDescriptor> s_methods = new[]
    {
        KV.Descriptor, Watch.Descriptor, Lease.Descriptor, Cluster.Descriptor, Maintenance.Descriptor, Protocol.Auth.Descriptor,
        Protocol.Locks.Lock.Descriptor, Election.Descriptor, Protocol.Tenants.Limits.Descriptor,
        Protocol.SpaceUse.Space.Descriptor,
    }.SelectMany(service => service.Methods).ToDictionary(method => $"/{method.Service.FullName}/{method.Name}");

    private static readonly Marshaller<byte[]> s_bytes = new(bytes => bytes, bytes => bytes);

    /// <summary>
    /// Each row has a method, a request, and a substring of the expected response or error. Bytes are base64: YQ== is "a", bA==
    /// is "l", MQ== is "1". {own} stands for the id of the member under test, and {other} for the id of the member that the
    /// MemberAdd row adds.
    /// </summary>
    private static readonly (string Method, string Request, string Expected)[] s_calls =
    [
        ("KV/Put", """{"key":"YQ==","value":"MQ=="}""", """ "revision":"2" """),
        ("KV/Range", """{"key":"YQ=="}""",
            """{"key":"YQ==","create_revision":"2","mod_revision":"2","version":"1","value":"MQ=="} """),
        ("KV/RangeStream", """{"key":"YQ=="}""",
            """{"key":"YQ==","create_revision":"2","mod_revision":"2","version":"1","value":"MQ=="} """),
        ("KV/Txn", """{"compare":[{"key":"YQ==","target":"VERSION","version":1}],"success":[{"request_put":{"key":"bA=="}}]}""",
            """ "succeeded":true """),
        ("KV/DeleteRange", """{"key":"YQ=="}""", """ "deleted":"1" """),
        ("KV/Compact", """{"revision":3}""", """ "revision":"4" """),
        ("Watch/Watch", """{"create_request":{"key":"YQ=="}}""", """ "created":true """),
        ("Lease/LeaseGrant", """{"ID":7,"TTL":100}""", """ "ID":"7","TTL":"100"} """),
        ("Lease/LeaseKeepAlive", """{"ID":7}""", """ "ID":"7","TTL":"100"} """),
        ("Lease/LeaseTimeToLive", """{"ID":7}""", """ "grantedTTL":"100" """),
        ("Lease/LeaseLeases", "{}", """ "leases":[{"ID":"7"}] """),
        ("Lock/Lock", """{"name":"bA==","lease":7}""", """ "key":"bC83" """),
        ("Lock/Unlock", """{"key":"bC83"}""", """ "revision":"6" """),
        ("Election/Campaign", """{"name":"YQ==","lease":7,"value":"MQ=="}""",
            """ "leader":{"name":"YQ==","key":"YS83","rev":"7","lease":"7"} """),
        ("Election/Proclaim", """{"leader":{"name":"YQ==","key":"YS83","rev":7,"lease":7},"value":"Mg=="}""",
            """ "revision":"8" """),
        ("Election/Leader", """{"name":"YQ=="}""", """ "value":"Mg==" """),
        ("Election/Observe", """{"name":"YQ=="}""", """ "value":"Mg==" """),
        ("Election/Resign", """{"leader":{"name":"YQ==","key":"YS83","rev":7,"lease":7}}""", """ "revision":"9" """),
        ("Lease/LeaseRevoke", """{"ID":7}""", """ "header" """),
        ("Cluster/MemberAdd", """{"peerURLs":["http://10.0.0.9:2380"],"isLearner":true}""",
            """ "peerURLs":["http://10.0.0.9:2380"],"isLearner":true """),
        ("Cluster/MemberUpdate", """{"ID":"{other}","peerURLs":["http://10.0.0.8:2380"]}""",
            """ "peerURLs":["http://10.0.0.8:2380"],"isLearner":true """),
        ("Cluster/MemberPromote", """{"ID":"{other}"}""", "can only promote a learner member which is in sync with leader"),
        ("Cluster/MemberList", "{}", """ "ID":"{other}" """),
        ("Cluster/MemberRemove", """{"ID":"{other}"}""", """ "members":[{"ID":"{own}" """),
        ("Maintenance/Alarm", """{"action":"ACTIVATE","memberID":"{own}","alarm":"NOSPACE"}""",
            """ "alarms":[{"memberID":"{own}","alarm":"NOSPACE"}] """),
        ("Maintenance/Alarm", """{"action":"DEACTIVATE","memberID":"{own}","alarm":"NOSPACE"}""",
            """ "alarms":[{"memberID":"{own}","alarm":"NOSPACE"}] """),
        ("Maintenance/Status", "{}", """ "leader":"{own}" """),
        ("Maintenance/Defragment", "{}", "{}"),
        ("Maintenance/Hash", "{}", """ "hash" """),
        ("Maintenance/HashKV", "{}", """ "compact_revision":"3" """),
        ("Maintenance/Snapshot", "{}", """ "blob":" """),
        ("Maintenance/MoveLeader", """{"targetID":1}""", "bad leader transferee"),
        ("Maintenance/Downgrade", """{"action":"VALIDATE","version":"3.6"}""", """ "version":"3.7 """),
        ("Space/SpaceUsage", """{"prefix":"bA==","limit":1}""", """ "total":{"name":"bA==","keys":"1","live_bytes":"65", """),
        ("Limits/LimitSet", """{"limits":[{"kind":"KEYS","subject":"bA==","max":0}]}""",
            """ "subject":"bA==","max":"0","used":"1"} """),
        ("Limits/LimitList", "{}", """ "limits":[{"kind":"KEYS","subject":"bA==","max":"0","used":"1"}] """),
        ("Limits/LimitDelete", """{"limits":[{"kind":"KEYS","subject":"bA=="}]}""", """ "limits":[{"kind":"KEYS" """),
        ("Auth/RoleAdd", """{"name":"r"}""", """ "header" """),
        ("Auth/RoleGrantPermission", """{"name":"r","perm":{"permType":"WRITE","key":"YQ=="}}""", """ "header" """),
        ("Auth/RoleGet", """{"role":"r"}""", """ "perm":[{"permType":"WRITE","key":"YQ=="}] """),
        ("Auth/RoleRevokePermission", """{"role":"r","key":"YQ=="}""", """ "header" """),
        ("Auth/UserAdd", """{"name":"u","password":"old"}""", """ "header" """),
        ("Auth/UserChangePassword", """{"name":"u","password":"new"}""", """ "header" """),
        ("Auth/UserGrantRole", """{"user":"u","role":"r"}""", """ "header" """),
        ("Auth/UserGet", """{"name":"u"}""", """ "roles":["r"] """),
        ("Auth/UserRevokeRole", """{"name":"u","role":"r"}""", """ "header" """),
        ("Auth/UserDelete", """{"name":"u"}""", """ "header" """),
        ("Auth/RoleDelete", """{"role":"r"}""", """ "header" """),
        ("Auth/RoleAdd", """{"name":"root"}""", """ "header" """),
        ("Auth/UserAdd", """{"name":"root","password":"secret"}""", """ "header" """),
        ("Auth/UserGrantRole", """{"user":"root","role":"root"}""", """ "header" """),
        ("Auth/AuthEnable", "{}", """ "header" """),
        ("Auth/Authenticate", """{"name":"root","password":"secret"}""", """ "token" """),
        ("Auth/AuthStatus", "{}", """ "enabled":true """),
        ("Auth/UserList", "{}", """ "users":["root"] """),
        ("Auth/RoleList", "{}", """ "roles":["root"] """),
        ("Auth/AuthDisable", "{}", """ "header" """),
    ];

    private TestServer _server = null!;
    private string _token = "";

    public async ValueTask InitializeAsync() => _server = await TestServer.StartAsync();

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_RPC_returns_the_expected_response_over_gRPC_and_through_the_JSON_gateway(bool isJson)
    {
        HashSet<string> left = [.. s_methods.Keys.Where(method => !isJson || RpcMethod.All[method].Paths.Length > 0)];
        foreach ((string name, string request, string expected) in s_calls)
        {
            string method = s_methods.Keys.Single(each => each.EndsWith($".{name}", StringComparison.Ordinal));
            if (isJson && RpcMethod.All[method].Paths.Length == 0)
            {
                continue;
            }

            string answer = isJson ? await PostAsync(RpcMethod.All[method].Paths[0], Fill(request))
                : await CallAsync(s_methods[method], Fill(request));
            Assert.True(WithoutBlanks(answer).Contains(WithoutBlanks(Fill(expected)), StringComparison.Ordinal),
                $"{name} {Fill(request)} says {answer}");
            _token = Token().Match(answer) is { Success: true } token ? token.Groups[1].Value : _token;
            left.Remove(method);
        }

        Assert.Empty(left);
    }

    private string Fill(string text) => text
        .Replace("{own}", $"{_server.Member.Id}", StringComparison.Ordinal)
        .Replace("{other}", $"{_server.Member.Cluster.Members.Keys.FirstOrDefault(id => id != _server.Member.Id)}",
        StringComparison.Ordinal);

    /// <summary>Calls a gRPC method. Returns its first response message as JSON, or the error text if the call fails.</summary>
    private async Task<string> CallAsync(MethodDescriptor method, string request)
    {
        // All kinds of gRPC methods look the same on the wire, so each can be called as a duplex stream.
        var any = new Method<byte[], byte[]>(MethodType.DuplexStreaming, method.Service.FullName, method.Name, s_bytes, s_bytes);
        Grpc.Core.Metadata headers = _token.Length > 0 ? Calls.With("token", _token) : [];
        using AsyncDuplexStreamingCall<byte[], byte[]> call =
            _server.Channel.CreateCallInvoker().AsyncDuplexStreamingCall(any, null, new CallOptions(headers));
        try
        {
            await call.RequestStream.WriteAsync(JsonParser.Default.Parse(request, method.InputType).ToByteArray());
            if (!method.IsClientStreaming)
            {
                await call.RequestStream.CompleteAsync();
            }

            Assert.True(await call.ResponseStream.MoveNext());
        }
        catch (RpcException error)
        {
            return error.Status.Detail;
        }

        IMessage answer = method.OutputType.Parser.ParseFrom(call.ResponseStream.Current);
        return new JsonFormatter(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true)).Format(answer);
    }

    private async Task<string> PostAsync(string path, string request)
    {
        using var message = new HttpRequestMessage(HttpMethod.Post, path) { Content = new StringContent(request) };
        message.Headers.Authorization = _token.Length > 0 ? new AuthenticationHeaderValue(_token) : null;
        using HttpResponseMessage response = await _server.Http.SendAsync(message, HttpCompletionOption.ResponseHeadersRead);
        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync());
        return (await reader.ReadLineAsync())!;
    }

    private static string WithoutBlanks(string json) => json.Replace(" ", "", StringComparison.Ordinal);

    [GeneratedRegex("\"token\": ?\"([^\"]+)\"")]
    private static partial Regex Token();
}
