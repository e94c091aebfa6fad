using Google.Protobuf;
using Grpc.Net.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// Sends gRPC requests larger than the HTTP/2 flow-control window. Large JSON requests are tested in
/// <see cref="ReverseProxyTests"/>.
/// </summary>
public sealed class LargeRequestTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Large_requests_succeed_directly_and_through_the_proxy_with_and_without_compression(bool isTraced)
    {
        Host other = Host.Loopback();
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd],
            $"--enable-distributed-tracing={isTraced}",
            "--distributed-tracing-sampling-rate=1000000", $"--distributed-tracing-address={other.Address}:2380");
        string direct = cluster.Members[0].Host.ClientUrl;
        await using var proxy = RunningProgram.Start(Programs.Etcd,
            ["grpc-proxy", "start", $"--endpoints={direct}", $"--listen-addr={other.Address}:2379"]);
        await new Ctl(Programs.Etcdctl, other.ClientUrl).UntilAsync(_ => true, "get", "ready");
        var value = new byte[1_500_000];
        new Random(1).NextBytes(value);
        foreach (string url in (string[])[direct, other.ClientUrl])
        {
            using var channel = GrpcChannel.ForAddress(url);
            var keys = new KV.KVClient(channel);
            await Task.WhenAll(Enumerable.Range(0, 6).Select(async number =>
            {
                var put = new PutRequest { Key = ByteString.CopyFromUtf8($"{url}/{number}"), Value = ByteString.CopyFrom(value) };
                Grpc.Core.Metadata encoding = number % 2 == 0 ? [] : [new("grpc-internal-encoding-request", "gzip")];
                await keys.PutAsync(put, encoding, Connection.Within(60));
                RangeResponse read = await keys.RangeAsync(new RangeRequest { Key = put.Key }, encoding, Connection.Within(60));
                Assert.True(put.Value == Assert.Single(read.Kvs).Value);
            }));
        }
    }
}
