using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Tests;
using Quorate.Fairness;
using Quorate.Proxy.Api;

namespace Quorate.Proxy.Tests;

public sealed class UpstreamTests
{
    [Fact]
    public async Task The_proxy_forwards_the_gRPC_status_and_the_troubleshooting_trailer_of_a_members_error_response()
    {
        await using FakeServer member = await FakeServer.StartAsync();
        await using var client = new EtcdClient(member.Endpoint);
        var refusal = new RpcException(new Status(StatusCode.Unavailable, "etcdserver: unhealthy cluster"),
            new Metadata { { EtcdException.AdviceTrailer, "start m3"u8.ToArray() } });
        RpcException error = await Assert.ThrowsAsync<RpcException>(() =>
            new Upstream(client, new Accounts()).CallAsync<string>(new PlainCall(), (_, _) => throw refusal));
        Assert.Equal(refusal.Status, error.Status);
        Assert.Equal("start m3"u8.ToArray(), error.Trailers.GetValueBytes(EtcdException.AdviceTrailer));
    }
}
