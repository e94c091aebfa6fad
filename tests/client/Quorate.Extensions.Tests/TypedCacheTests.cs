using System.Text.Json.Serialization;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Quorate.Client.DependencyInjection;

namespace Quorate.Extensions.Tests;

/// <summary>Tests typed caches in a .NET generic host, and what the health check says about stale state.</summary>
public sealed partial class TypedCacheTests
{
    [Fact]
    public async Task A_cache_follows_its_prefix_from_the_start_of_the_host_to_its_stop_and_reports_bad_values()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("shops/a", """{ "name": "Corner" }""");
        await etcd.Client.PutAsync("shops/bad", "{");
        await etcd.Client.PutAsync("shops/null", "null");
        var logs = new RecordingLogs();
        HostApplicationBuilder builder = Builder(etcd);
        builder.Services.AddSingleton<ILoggerFactory>(logs).AddEtcdClient("etcd").AddEtcdCache<Shop>("shops/");
        using IHost host = builder.Build();
        var shops = host.Services.GetRequiredService<EtcdCache<Shop>>();
        Assert.Throws<InvalidOperationException>(() => shops.Current);

        await host.StartAsync();
        await using IAsyncEnumerator<CacheView<Shop>> views = shops.ViewsAsync().GetAsyncEnumerator();
        Assert.True(await views.MoveNextAsync());
        CacheView<Shop> first = views.Current;
        Assert.Equal(new("a", new Shop("Corner")), Assert.Single(first));
        Assert.Equal(["bad", "null"], first.Errors.Keys);
        Assert.Single(logs.Lines, line => line == "Error: The cache keeps the last valid value of shops/bad, if it has seen one: "
            + "the value of shops/bad at revision 3 is malformed JSON; see its line 1, near byte 2");

        long mended = await etcd.Client.PutAsync("shops/bad", """{ "Name": "Mended" }""");
        Assert.Equal("Mended", (await shops.AtLeastAsync(mended))["bad"].Name);
        Assert.True(await views.MoveNextAsync());
        Assert.Equal(["bad"], views.Current.KeysChangedSince(first));
        Assert.Equal(mended, views.Current.GetPair("bad")!.ModRevision);
        Assert.Same(first["a"], views.Current["a"]);

        await host.StopAsync();
        Assert.False(await views.MoveNextAsync());
        Assert.Equal((false, 2), (shops.IsCurrent, shops.Current.Count));
    }

    [Fact]
    public async Task A_typo_leaves_the_last_valid_value_and_degrades_the_health_until_it_is_mended_or_deleted()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("shops/a", """{ "Name": "Corner" }""");
        HostApplicationBuilder builder = Builder(etcd);
        builder.Configuration.AddEtcd("shops/", etcd.Client.Options with { LoggerFactory = new RecordingLogs() });
        builder.Services.AddEtcdClient("etcd").AddEtcdCache<Shop>("shops/").AddHealthChecks().AddEtcd();
        using IHost host = builder.Build();
        await host.StartAsync();
        var shops = host.Services.GetRequiredService<EtcdCache<Shop>>();
        const string Both = "the cache of shops/ cannot parse the value of shops/a; "
            + "the configuration from shops/ cannot parse the value of shops/a";

        await etcd.Client.PutAsync("shops/a", """{ "Name" "Typo" }""");
        await ExpectAsync(Both, "Corner");
        await etcd.Client.PutAsync("shops/a", """{ "Name": "Mended" }""");
        await ExpectAsync(null, "Mended");
        await etcd.Client.PutAsync("shops/a", "{");
        await ExpectAsync(Both, "Mended");
        await etcd.Client.DeleteAsync("shops/a");
        await ExpectAsync(null, null);

        async Task ExpectAsync(string? trouble, string? name)
        {
            var health = host.Services.GetRequiredService<HealthCheckService>();
            await Eventually.HoldsAsync(async () => (await health.CheckHealthAsync()).Entries["etcd"] is var entry
                && (trouble is null ? entry.Status == HealthStatus.Healthy
                    : (entry.Status, entry.Description) == (HealthStatus.Degraded, trouble)));
            Assert.Equal((name, name), (shops.Current.GetValueOrDefault("a")?.Name, builder.Configuration["a:Name"]));
        }
    }

    [Fact]
    public async Task A_cache_can_be_awaited_before_its_start_and_stays_current_while_the_host_stops()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("a/k", "1");
        HostApplicationBuilder builder = Builder(etcd);
        builder.Services.AddEtcdClient("etcd").AddEtcdCache<int>("a/");
        using IHost host = builder.Build();
        var cache = host.Services.GetRequiredService<EtcdCache<int>>();

        Assert.Equal(1, (await cache.LatestAsync())["k"]);
        await host.StartAsync();
        Task<int> reading = cache.ViewsAsync().CountAsync().AsTask();
        host.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();

        Assert.Equal(1, await reading);
        Assert.Equal(2, (await cache.AtLeastAsync(await etcd.Client.PutAsync("a/k", "2")))["k"]);
        Assert.Equal(2, (await cache.ViewsAsync().SingleAsync())["k"]);
    }

    [Fact]
    public async Task The_context_that_the_manual_gives_for_Native_AOT_reads_names_in_any_case()
    {
        Assert.Contains("[JsonSourceGenerationOptions(PropertyNameCaseInsensitive = true)]",
            File.ReadAllText(Path.Combine(PublicApi.Repository(), "docs/dotnet/client.md")));
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("shops/a", """{ "name": "Corner" }""");
        HostApplicationBuilder builder = Builder(etcd);
        builder.Services.AddEtcdClient("etcd").AddEtcdCache("shops/", MyContext.Default.Shop);
        using IHost host = builder.Build();

        await host.StartAsync();

        Assert.Equal("Corner", host.Services.GetRequiredService<EtcdCache<Shop>>().Current["a"].Name);
    }

    [Fact]
    public async Task Caches_of_one_type_need_service_keys_and_can_use_a_keyed_client()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("a/k", "1");
        await etcd.Client.PutAsync("b/k", "2");
        HostApplicationBuilder builder = Builder(etcd);
        builder.Services.AddKeyedEtcdClient("etcd").AddEtcdCache<int>("a/", options => options.Client = "etcd");
        Assert.Throws<InvalidOperationException>(() => builder.Services.AddEtcdCache<int>("b/"));
        builder.Services.AddEtcdCache<int>("b/", options => (options.Client, options.ServiceKey) = ("etcd", "b"));
        using IHost host = builder.Build();

        await host.StartAsync();

        Assert.Equal(1, host.Services.GetRequiredService<EtcdCache<int>>().Current["k"]);
        Assert.Equal(2, host.Services.GetRequiredKeyedService<EtcdCache<int>>("b").Current["k"]);
    }

    [Fact]
    public async Task Only_an_optional_cache_lets_the_host_start_during_an_outage()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutAsync("a/k", "1");
        await etcd.StopAsync(0);
        using IHost strict = Build(isOptional: false), lenient = Build(isOptional: true);

        await Assert.ThrowsAsync<EtcdException>(() => strict.StartAsync());
        await lenient.StartAsync();
        var cache = lenient.Services.GetRequiredService<EtcdCache<int>>();
        Assert.Equal((false, 0), (cache.IsCurrent, cache.Current.Count));

        await etcd.StartAsync(0);
        Assert.Equal(1, (await cache.ViewsAsync().FirstAsync())["k"]);

        IHost Build(bool isOptional)
        {
            HostApplicationBuilder builder = Builder(etcd);
            builder.Services.AddEtcdClient("etcd").AddEtcdCache<int>("a/", options => options.Optional = isOptional);
            return builder.Build();
        }
    }

    [Fact]
    public async Task The_health_check_names_a_cache_and_settings_that_are_stale_although_the_cluster_answers()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        var watches = new WatchBlocker { IsBlocking = true };
        EtcdClientOptions options = Patient.Options with { Endpoints = etcd.Endpoints, Interceptors = [watches] };
        HostApplicationBuilder builder = Builder(etcd);
        builder.Configuration.AddEtcd("settings/", options with { LoggerFactory = new RecordingLogs() });
        builder.Services.AddEtcdClient(options).AddEtcdCache<int>("a/").AddHealthChecks().AddEtcd();
        using IHost host = builder.Build();
        await host.StartAsync();
        async Task<HealthReportEntry> CheckAsync() =>
            (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries.Single().Value;

        await Eventually.HoldsAsync(async () => await CheckAsync() is
        {
            Status: HealthStatus.Degraded,
            Description: "the cache of a/ is not current; the configuration from settings/ is not current",
        });
        watches.IsBlocking = false;
        await Eventually.HoldsAsync(async () => (await CheckAsync()).Status == HealthStatus.Healthy);
    }

    [Fact]
    public async Task The_health_check_of_a_keyed_client_ignores_the_settings_from_another_cluster()
    {
        await using EtcdTestCluster orders = await EtcdTestCluster.StartAsync(), billing = await EtcdTestCluster.StartAsync();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddEtcd("settings/", Patient.Options with
        {
            Endpoints = orders.Endpoints,
            Interceptors = [new WatchBlocker { IsBlocking = true }],
            LoggerFactory = new RecordingLogs(),
        });
        builder.Services.AddKeyedEtcdClient("orders", _ => Patient.Options with { Endpoints = orders.Endpoints })
            .AddKeyedEtcdClient("billing", _ => Patient.Options with { Endpoints = billing.Endpoints })
            .AddHealthChecks().AddEtcd("orders", key: "orders").AddEtcd("billing", key: "billing");
        using IHost host = builder.Build();
        var health = host.Services.GetRequiredService<HealthCheckService>();

        await Eventually.HoldsAsync(async () =>
            (await health.CheckHealthAsync()).Entries["orders"].Status == HealthStatus.Degraded);

        Assert.Equal(HealthStatus.Healthy, (await health.CheckHealthAsync()).Entries["billing"].Status);
    }

    private static HostApplicationBuilder Builder(EtcdTestCluster etcd)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration["ConnectionStrings:etcd"] = $"{etcd.Endpoints[0]};callTimeout=1m;connectTimeout=1m";
        return builder;
    }

    private sealed record Shop(string Name);

    [JsonSerializable(typeof(Shop))]
    [JsonSourceGenerationOptions(PropertyNameCaseInsensitive = true)]
    private sealed partial class MyContext : JsonSerializerContext;
}
