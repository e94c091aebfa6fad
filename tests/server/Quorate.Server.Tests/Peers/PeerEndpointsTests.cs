using Microsoft.AspNetCore.Http;
using Quorate.Replication.Tests.Members;
using Quorate.Server.Peers;
using Quorate.Server.Replication;

namespace Quorate.Server.Tests.Peers;

public sealed class PeerEndpointsTests
{
    [Theory]
    [InlineData("/raft", "POST")]
    [InlineData("/raft/snapshot", "POST")]
    [InlineData("/raft/stream/message/5", "GET")]
    [InlineData("/quorate/database/request", "POST")]
    [InlineData("/members", "GET")]
    [InlineData("/members/hashkv", "GET")]
    [InlineData("/members/promote/5", "POST")]
    [InlineData("/version", "GET")]
    [InlineData("/downgrade/enabled", "GET")]
    [InlineData("/leases", "")]
    public async Task A_route_refuses_other_methods(string path, string allowHeader)
    {
        Member member = VirtualCluster.Started("a")[0].Running;
        var transport = new PeerTransport(new SocketsHttpHandler(), TimeProvider.System);
        transport.Start(member);
        var call = new DefaultHttpContext { Request = { Method = "PUT", Path = path } };

        await new PeerEndpoints(member, member, transport).HandleAsync(call);
        await transport.StopAsync();

        Assert.Equal((405, allowHeader), (call.Response.StatusCode, call.Response.Headers.Allow.ToString()));
    }
}
