using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Primitives;
using Microsoft.Extensions.ServiceDiscovery;
using Microsoft.Extensions.ServiceDiscovery.Http;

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
        Assert.Equal(["https://10.0.0.2/"], await FindAsync(resolver, "https+http://catalog"));
        Assert.Equal(["https://10.0.0.2/"], await FindAsync(resolver, "https://catalog"));
        Assert.Equal(["http://10.0.0.1:81/"], await FindAsync(resolver, "http://_dashboard.catalog"));
        await etcd.Client.DeleteAsync("services/catalog/2");
        await Eventually.HoldsAsync(async () => await FindAsync(resolver, "https+http://catalog") is ["http://10.0.0.1/"]);

        // An address without a scheme must not pass for the only host with https.
        await etcd.Client.PutAsync("services/catalog/4", """{"Addr":"10.0.0.4:81"}""");
        await Eventually.HoldsAsync(async () => await FindAsync(resolver, "https+http://catalog") is not ["http://10.0.0.1/"]);

        // While the etcd cluster is down, the service name still resolves to its last known hosts.
        await etcd.StopAsync(0);
        Assert.Equal(["http://10.0.0.1/", "http://10.0.0.4:81/"], await FindAsync(resolver, "https+http://catalog"));
    }

    [Theory]
    [InlineData("""{"Op":0,"Addr":"10.0.0.1:81","Metadata":null}""", "10.0.0.1:81")]
    [InlineData("""{"Addr":"10.0.0.1","Metadata":{"Addr":"other"}}""", "10.0.0.1")]
    [InlineData("\uFEFF{ \"addr\": \"[::1]:80\" }\r\n", "[::1]:80")]
    [InlineData("""{"Addr":"http://web-1:81"}""", "http://web-1:81/")]
    [InlineData("""{"Addr":"web-1:81","Url":"http://web-1:81/shop"}""", "http://web-1:81/shop")]
    [InlineData("""{"Addr":"web-1:81","Url":"/health"}""", "web-1:81")]
    [InlineData("""{"Addr":"web-1:81" """, null)]
    [InlineData("""{"Addr":"web-1:99999"}""", null)]
    [InlineData("""{"Addr":"unix:/run/web"}""", null)]
    [InlineData("""{"Addr":"\ud800"}""", null)]
    [InlineData("""{"Addr":81}""", null)]
    [InlineData("no url", null)]
    public async Task A_value_in_the_JSON_format_of_Go_resolves_and_one_without_an_address_is_logged_once(string value,
        string? expected)
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        var logs = new RecordingLogs();
        await etcd.Client.PutAsync("services/web/1", value);
        await using ServiceProvider provider = new ServiceCollection().AddSingleton(etcd.Client)
            .AddSingleton<ILoggerFactory>(logs).AddServiceDiscoveryCore().AddEtcdServiceEndpointProvider().BuildServiceProvider();
        var resolver = provider.GetRequiredService<ServiceEndpointResolver>();
        Assert.Equal(expected, (await resolver.GetEndpointsAsync("http://web", default)).Endpoints.SingleOrDefault()?.ToString());
        await etcd.Client.PutAsync("services/web/2", "http://10.0.0.2");
        await Eventually.HoldsAsync(async () => (await FindAsync(resolver, "http://web")).Contains("http://10.0.0.2/"));
        Assert.Equal(expected is null ? 1 : 0,
            logs.Lines.Count(line => line.StartsWith("Warning: The value of services/web/1 ", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("https")]
    [InlineData("http")]
    public async Task Service_discovery_resolves_the_same_endpoints_from_etcd_as_from_IConfiguration(string? onlyScheme)
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        IConfiguration configuration = new ConfigurationBuilder().AddInMemoryCollection().Build();
        foreach ((string name, int index, string url) in ((string, int, string)[])[("Web", 0, "http://10.0.0.1:81"),
            ("Web", 1, "https://10.0.0.2:82"), ("Web", 2, "https://10.0.0.3:83"), ("plain", 0, "http://10.0.0.4:84")])
        {
            await etcd.Client.PutAsync($"services/{name}/{index}", url);
            configuration[$"Services:{name}:default:{index}"] = url;
        }

        IServiceCollection Discovery() => new ServiceCollection().AddServiceDiscoveryCore(options =>
            (options.AllowAllSchemes, options.AllowedSchemes) = (onlyScheme is null, onlyScheme is null ? [] : [onlyScheme]));
        await using ServiceProvider ours = Discovery().AddSingleton(etcd.Client).AddEtcdServiceEndpointProvider()
            .BuildServiceProvider();
        await using ServiceProvider platform = Discovery().AddSingleton(configuration).AddConfigurationServiceEndpointProvider()
            .BuildServiceProvider();
        int found = 0;
        foreach (string query in (string[])["https+http://web", "http+https://web", "http://WEB", "https://web", "web",
            "https+http://Plain", "https://plain", "plain"])
        {
            string[] expected = await FindAsync(platform.GetRequiredService<ServiceEndpointResolver>(), query);
            string[] actual = await FindAsync(ours.GetRequiredService<ServiceEndpointResolver>(), query);
            Assert.Equal($"{query}: {string.Join(' ', expected)}", $"{query}: {string.Join(' ', actual)}");
            found += actual.Length;
        }

        Assert.NotEqual(0, found);
    }

    [Fact]
    public async Task Service_discovery_keeps_updating_endpoints_after_a_subscriber_to_endpoint_changes_throws()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        var logs = new RecordingLogs();
        await etcd.Client.PutAsync("services/web/1", "http://10.0.0.1");
        await using ServiceProvider provider = new ServiceCollection().AddSingleton(etcd.Client)
            .AddSingleton<ILoggerFactory>(logs).AddServiceDiscoveryCore().AddEtcdServiceEndpointProvider().BuildServiceProvider();
        var resolver = provider.GetRequiredService<ServiceEndpointResolver>();
        Assert.True(ServiceEndpointQuery.TryParse("http://web", out ServiceEndpointQuery? query));
        Assert.True(provider.GetRequiredService<IServiceEndpointProviderFactory>().TryCreateProvider(query, out var web));
        await web.PopulateAsync(new FailingSubscriber(), default);
        await etcd.Client.PutAsync("services/web/1", "http://10.0.0.2");
        await Eventually.HoldsAsync(() =>
            logs.Lines.Any(line => line.EndsWith("a subscriber to changes failed", StringComparison.Ordinal)));
        await etcd.Client.PutAsync("services/web/1", "http://10.0.0.3");
        await Eventually.HoldsAsync(async () => await FindAsync(resolver, "http://web") is ["http://10.0.0.3/"]);
    }

    [Fact]
    public async Task YARP_forwards_requests_using_routes_and_service_addresses_stored_in_etcd()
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
        await etcd.Client.PutAsync("proxy/ReverseProxy/Clusters/catalog",
            """{ "Destinations": { "all": { "Address": "http://catalog" } } }""");
        await etcd.Client.PutAsync("proxy/ReverseProxy/Routes/items",
            """{ "ClusterId": "catalog", "Match": { "Path": "/items" } }""");
        await Eventually.HoldsAsync(async () =>
        {
            HttpResponseMessage answer = await http.GetAsync("/items");
            return answer.IsSuccessStatusCode && await answer.Content.ReadAsStringAsync() == "a book";
        });

        // A service in Go registers no scheme.
        await etcd.Client.PutAsync("services/go/1", $$"""{"Addr":"{{new Uri(etcd.Endpoints[0]).Authority}}"}""");
        await etcd.Client.PutAsync("proxy/ReverseProxy/Clusters/go/Destinations/all/Address", "http://go");
        await etcd.Client.PutAsync("proxy/ReverseProxy/Routes/go", """{ "ClusterId": "go", "Match": { "Path": "/version" } }""");
        await Eventually.HoldsAsync(async () => (await http.GetAsync("/version")).IsSuccessStatusCode);
        using var direct = new HttpClient(proxy.Services.GetRequiredService<IServiceDiscoveryHttpMessageHandlerFactory>()
            .CreateHandler(new SocketsHttpHandler()));
        Assert.Contains("etcdserver", await direct.GetStringAsync("http://go/version"));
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

    private sealed class FailingSubscriber : IServiceEndpointBuilder
    {
        public IList<ServiceEndpoint> Endpoints { get; } = [];

        public IFeatureCollection Features { get; } = new FeatureCollection();

        public void AddChangeToken(IChangeToken changeToken) =>
            changeToken.RegisterChangeCallback(_ => throw new FormatException(), null);
    }
}
