using System.Collections.Concurrent;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

public sealed class InterceptorTests : MemberTests
{
    [Fact]
    public async Task Interceptors_see_calls_and_streams_in_their_order_and_with_full_keys()
    {
        ConcurrentQueue<string> seen = [];
        CallObserver Named(string name) =>
            new((method, request) => seen.Enqueue($"{name} {(request as PutRequest)?.Key.ToStringUtf8() ?? method}"));

        await using var client = new EtcdClient(Etcd.Options with { Interceptors = [Named("1"), Named("2")] });
        await client.InNamespace("app/").PutAsync("k", "v");
        await using EtcdWatch watch = await client.StartWatchAsync("k");
        Assert.Equal(["1 Check", "2 Check", "1 app/k", "2 app/k", "1 Watch", "2 Watch"], seen.Distinct().Take(6));
    }

    [Fact]
    public async Task A_read_is_retried_if_an_interceptor_reports_a_transient_error()
    {
        int attempts = 0;
        var failsOnce = new CallObserver((method, _) =>
        {
            if (method == "Range" && ++attempts == 1)
            {
                throw new RpcException(new Status(StatusCode.Unavailable, "injected"));
            }
        });
        await using var client = new EtcdClient(Etcd.Options with { Interceptors = [failsOnce] });
        Assert.Null(await client.GetAsync("k"));
        Assert.Equal(2, attempts);
    }

    [Fact]
    public void A_null_interceptor_is_refused() =>
        Assert.Throws<ArgumentException>(() => new EtcdClient(Etcd.Options with { Interceptors = [null!] }));
}
