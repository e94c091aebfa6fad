using Grpc.Core;
using Quorate.Client;
using Quorate.Proxy.Api;

namespace Quorate.Proxy.Tests;

public sealed class UpstreamTests
{
    [Fact]
    public async Task The_proxy_forwards_the_status_and_the_advice_trailer_of_an_error()
    {
        // The call fails without using the connection.
        await using var client = new EtcdClient(new EtcdClientOptions { Endpoints = ["unix:unused.socket"] });
        var refusal = new RpcException(new Status(StatusCode.Unavailable, "etcdserver: unhealthy cluster"),
            new Metadata { { EtcdException.AdviceTrailer, "start m3"u8.ToArray() } });
        RpcException error = await Assert.ThrowsAsync<RpcException>(() =>
            new Upstream(client).CallAsync<string>(new PlainCall(), (_, _) => throw refusal));
        Assert.Equal(refusal.Status, error.Status);
        Assert.Equal("start m3"u8.ToArray(), error.Trailers.GetValueBytes(EtcdException.AdviceTrailer));
    }

    /// <summary>A call without headers and without a deadline.</summary>
    private sealed class PlainCall : ServerCallContext
    {
        protected override string MethodCore => "";

        protected override string HostCore => "";

        protected override string PeerCore => "";

        protected override DateTime DeadlineCore => DateTime.MaxValue;

        protected override Metadata RequestHeadersCore => [];

        protected override CancellationToken CancellationTokenCore => default;

        protected override Metadata ResponseTrailersCore => [];

        protected override Status StatusCore { get; set; }

        protected override WriteOptions? WriteOptionsCore { get; set; }

        protected override AuthContext AuthContextCore => new(null, []);

        protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
            throw new NotSupportedException();

        protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;
    }
}
