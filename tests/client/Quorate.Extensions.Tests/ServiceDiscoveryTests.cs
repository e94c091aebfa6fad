using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.ServiceDiscovery;
using Quorate.Client.Tests;

namespace Quorate.Extensions.Tests;

/// <summary>Service discovery with etcd.</summary>
public sealed class ServiceDiscoveryTests
{
    [Fact]
    public async Task A_service_name_resolves_to_the_currently_registered_hosts()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("services/catalog/1", "http://10.0.0.1:80");
        await etcd.Client.PutAsync("services/catalog/2", "https://10.0.0.2:443");
        await etcd.Client.PutAsync("services/catalog/dashboard/1", "http://10.0.0.1:81");
        await etcd.Client.PutAsync("services/catalogue/1", "http://10.0.0.9:80");
        await etcd.Client.PutAsync("services/catalog/3", "no url");
        await using ServiceProvider provider = new ServiceCollection().AddSingleton(etcd.Connect()).AddServiceDiscoveryCore()
            .AddEtcdServiceEndpointProvider().BuildServiceProvider();
        var resolver = provider.GetRequiredService<ServiceEndpointResolver>();
        Assert.Equal(["http://10.0.0.1/", "https://10.0.0.2/"], await FindAsync(resolver, "https+http://catalog"));
        Assert.Equal(["https://10.0.0.2/"], await FindAsync(resolver, "https://catalog"));
        Assert.Equal(["http://10.0.0.1:81/"], await FindAsync(resolver, "http://_dashboard.catalog"));
        await etcd.Client.DeleteAsync("services/catalog/2");
        await Eventually.HoldsAsync(async () => (await FindAsync(resolver, "https+http://catalog")).Length == 1);

        // While the cluster is down, the last known hosts stay in use.
        await etcd.StopAsync(0);
        Assert.Single((await FindAsync(resolver, "https+http://catalog")));
    }

    [Fact]
    public async Task YARP_reads_its_routes_from_etcd_and_finds_destinations_by_service_discovery()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        WebApplicationBuilder behind = WebApplication.CreateSlimBuilder();
        Prepare(behind, etcd);
        behind.Services.AddEtcdRegistration("catalog", services => services
            .GetRequiredService<Microsoft.AspNetCore.Hosting.Server.IServer>().Features
            .Get<Microsoft.AspNetCore.Hosting.Server.Features.IServerAddressesFeature>()!.Addresses.First());
        await using WebApplication catalog = behind.Build();
        catalog.MapGet("/items", () => "a book");
        await catalog.StartAsync();
        await Eventually.HoldsAsync(async () => await etcd.Client.CountAsync(KeyRange.Prefix("services/catalog/")) == 1);

        WebApplicationBuilder front = WebApplication.CreateSlimBuilder();
        Prepare(front, etcd);
        front.Configuration.AddEtcd("proxy/");
        front.Services.AddServiceDiscoveryCore().AddEtcdServiceEndpointProvider();
        front.Services.AddReverseProxy().LoadFromConfig(front.Configuration.GetSection("ReverseProxy"))
            .AddServiceDiscoveryDestinationResolver();
        await using WebApplication proxy = front.Build();
        proxy.MapReverseProxy();
        await proxy.StartAsync();
        using var http = new HttpClient { BaseAddress = new Uri(proxy.Urls.First()) };
        Assert.Equal(System.Net.HttpStatusCode.NotFound, (await http.GetAsync("/items")).StatusCode);
        await etcd.Client.PutAsync("proxy/ReverseProxy/Clusters/catalog", """{ "Destinations": { "all": { "Address": "http://catalog" } } }""");
        await etcd.Client.PutAsync("proxy/ReverseProxy/Routes/items", """{ "ClusterId": "catalog", "Match": { "Path": "/items" } }""");
        await Eventually.HoldsAsync(async () =>
        {
            HttpResponseMessage answer = await http.GetAsync("/items");
            return answer.IsSuccessStatusCode && await answer.Content.ReadAsStringAsync() == "a book";
        });
        await proxy.StopAsync();
        await catalog.StopAsync();
    }

    private static void Prepare(WebApplicationBuilder builder, EtcdTestCluster etcd)
    {
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:etcd", etcd.Endpoints[0])]);
        builder.Services.AddEtcdClient("etcd");
    }

    private static async Task<string[]> FindAsync(ServiceEndpointResolver resolver, string name) =>
        [.. (await resolver.GetEndpointsAsync(name, default)).Endpoints.Select(endpoint => endpoint.EndPoint.ToString()!)
            .Order()];
}
