using System.Collections.Concurrent;
using Grpc.Core;
using Quorate.Etcdctl;
using Quorate.Protocol;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class ConnectionReuseTests
{
    [Fact]
    public async Task The_login_and_the_call_share_a_connection()
    {
        ConcurrentQueue<string> connections = [];
        await using FakeServer first = await FakeServer.StartAsync(new Logins(connections), new Keys(connections));
        await using FakeServer second = await FakeServer.StartAsync(new Logins(connections), new Keys(connections));

        int code = await CtlProgram.RunAsync([$"--endpoints={first.Endpoint},{second.Endpoint}", "--user=a:b", "get", "k"],
            InProcessEtcdctl.WithPatience([]));

        Assert.Equal((0, 2, 1), (code, connections.Count, connections.Distinct().Count()));
    }

    private sealed class Logins(ConcurrentQueue<string> connections) : Protocol.Auth.AuthBase
    {
        public override Task<AuthenticateResponse> Authenticate(AuthenticateRequest request, ServerCallContext context)
        {
            connections.Enqueue(context.GetHttpContext().Connection.Id);
            return Task.FromResult(new AuthenticateResponse { Token = "t" });
        }
    }

    private sealed class Keys(ConcurrentQueue<string> connections) : KV.KVBase
    {
        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
        {
            connections.Enqueue(context.GetHttpContext().Connection.Id);
            return Task.FromResult(new RangeResponse { Header = new() });
        }
    }
}
