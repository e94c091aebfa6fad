using Grpc.Core;
using Grpc.Net.Client;
using Grpc.Net.Client.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.ServiceDiscovery;
using Quorate.Extensions.Hosting;
using Quorate.Protocol;

namespace Quorate.Extensions.Tests;

/// <summary>The registered gRPC services are members of other clusters, which respond with their URLs.</summary>
public sealed class GrpcResolverTests
{
    [Theory]
    [InlineData("pick_first", "services/", "etcd:///web", "services/web")]
    [InlineData("round_robin", "", "etcd:////shop/web", "/shop/web")]
    public async Task A_channel_follows_the_registered_hosts_through_outages(string policy, string prefix, string address,
        string key)
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync(), one = await EtcdTestCluster.StartAsync(),
            other = await EtcdTestCluster.StartAsync();
        await using ServiceProvider services = new ServiceCollection().AddSingleton(etcd.Connect()).AddEtcdGrpcResolver(prefix)
            .BuildServiceProvider();
        using GrpcChannel channel = Open(address, services, policy);
        Task ReachesAsync(string expected) => Eventually.HoldsAsync(async () => await CallAsync(channel) == expected);
        await etcd.Client.PutAsync($"{key}/tls", "https://127.0.0.1:1");
        await etcd.Client.PutAsync($"{key}site/1", other.Endpoints[0]);
        await etcd.StopAsync(0);
        Assert.StartsWith($"the hosts under {key}/ cannot be read: ", await CallAsync(channel));
        await etcd.StartAsync(0);
        await ReachesAsync($"no host for http is registered under {key}/");

        await etcd.Client.PutAsync($"{key}/1", one.Endpoints[0]);
        await ReachesAsync(one.Endpoints[0]);
        await etcd.Client.DeleteAsync($"{key}/1");
        await one.StopAsync(0);
        await etcd.Client.PutAsync($"{key}/zone/2", $$"""{"Addr":"{{new Uri(other.Endpoints[0]).Authority}}"}""");
        await ReachesAsync(other.Endpoints[0]);
        await etcd.StopAsync(0);
        Assert.Equal(other.Endpoints[0], await CallAsync(channel));
    }

    [Fact]
    public async Task A_host_that_registers_in_both_formats_is_found_once()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        (string url, string address) = (etcd.Endpoints[0], new Uri(etcd.Endpoints[0]).Authority);
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(etcd.Client).AddEtcdRegistration("web", url)
            .AddEtcdRegistration("web", url, options => options.Format = EtcdRegistrationFormat.Json)
            .AddServiceDiscoveryCore().AddEtcdServiceEndpointProvider().AddEtcdGrpcResolver();
        using IHost host = builder.Build();
        await host.StartAsync();
        await Eventually.HoldsAsync(async () => await etcd.Client.CountAsync(KeyRange.All) == 2);
        Assert.Equal(url, (await etcd.Client.GetAsync($"services/web/{address}"))?.ValueText);
        Assert.Equal($$"""{"Op":0,"Addr":"{{address}}","Metadata":null,"Url":"{{url}}"}""",
            (await etcd.Client.GetAsync($"services/web/{address}.json"))?.ValueText);

        var resolver = host.Services.GetRequiredService<ServiceEndpointResolver>();
        Assert.Single((await resolver.GetEndpointsAsync("https+http://web", default)).Endpoints);
        using GrpcChannel channel = Open("etcd:///web", host.Services);
        Assert.Equal(url, await CallAsync(channel));
        Assert.Contains("three slashes", Assert.Throws<ArgumentException>(() => Open("etcd://web", host.Services)).Message);
    }

    private static GrpcChannel Open(string address, IServiceProvider services, string policy = "pick_first") =>
        GrpcChannel.ForAddress(address, new GrpcChannelOptions
        {
            ServiceProvider = services,
            Credentials = ChannelCredentials.Insecure,
            ServiceConfig = new ServiceConfig { LoadBalancingConfigs = { new LoadBalancingConfig(policy) } },
        });

    private static async Task<string> CallAsync(GrpcChannel channel)
    {
        try
        {
            MemberListResponse list = await new Cluster.ClusterClient(channel)
                .MemberListAsync(new MemberListRequest(), deadline: DateTime.UtcNow.AddMinutes(1));
            return list.Members[0].ClientURLs[0];
        }
        catch (RpcException error) when (error.StatusCode != StatusCode.DeadlineExceeded)
        {
            return error.Status.Detail;
        }
    }
}
