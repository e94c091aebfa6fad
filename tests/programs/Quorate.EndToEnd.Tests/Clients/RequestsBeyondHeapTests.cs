using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>Sends requests that are within the request limit, but whose copies do not fit into a heap of 128 MiB.</summary>
public sealed class RequestsBeyondHeapTests : IAsyncLifetime
{
    private const string Shortage = "the memory for requests and responses is used up";

    private readonly ClusterMember _member = new("m1", Host.Loopback(), Programs.Etcd);

    public async ValueTask InitializeAsync()
    {
        _member.Variables["DOTNET_GCHeapHardLimit"] = $"{128 << 20:x}";
        _member.ExtraArguments.Add($"--max-request-bytes={100 << 20}");
        _member.Start(_member.PeerEntry);
        await Ctl.To(_member).UntilAsync(_ => true, "get", "ready");
    }

    public ValueTask DisposeAsync() => _member.DisposeAsync();

    [Fact]
    public async Task A_gRPC_call_is_refused_and_the_other_calls_of_its_connection_continue()
    {
        using var connection = new Connection(_member);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch =
            connection.Watches.Watch(deadline: Connection.Within(120));
        var key = ByteString.CopyFromUtf8("key");
        await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = key } });
        Assert.True(await watch.ResponseStream.MoveNext());

        RpcException refusal = await Assert.ThrowsAsync<RpcException>(async () =>
            await connection.Kv.PutAsync(new() { Key = key, Value = ByteString.CopyFrom(new byte[70 << 20]) }));

        Assert.Equal(StatusCode.ResourceExhausted, refusal.StatusCode);
        Assert.Contains(Shortage, refusal.Status.Detail);
        await connection.Kv.PutAsync(new() { Key = key, Value = key });
        Assert.True(await watch.ResponseStream.MoveNext());
        Assert.Equal(key, Assert.Single(watch.ResponseStream.Current.Events).Kv.Value);
    }

    [Fact]
    public async Task A_JSON_call_is_refused_with_status_429()
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var body = new StringContent($$"""{"key":"aw==","value":"{{new string('A', 48 << 20)}}"}""");

        using HttpResponseMessage response = await http.PostAsync($"{_member.Host.ClientUrl}/v3/kv/put", body);

        Assert.Equal(HttpStatusCode.TooManyRequests, response.StatusCode);
        Assert.Contains(Shortage, await response.Content.ReadAsStringAsync());
    }
}
