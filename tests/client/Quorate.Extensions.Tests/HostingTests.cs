using System.Collections.Concurrent;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Quorate.Client.DependencyInjection;

namespace Quorate.Extensions.Tests;

/// <summary>Tests leader-elected services, service registrations and embedded members in a .NET generic host.</summary>
public sealed class HostingTests
{
    private static readonly TimeSpan s_ttl = TimeSpan.FromSeconds(1);

    [Fact]
    public async Task A_leader_elected_service_runs_on_at_most_one_host_at_a_time()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        var runs = new Runs();
        using IHost one = Build(etcd, "one", runs), other = Build(etcd, "other", runs);
        await one.StartAsync();
        await Eventually.HoldsAsync(() => runs.Current.Count == 1);
        await other.StartAsync();
        Assert.Equal("one", await LeaderAsync(etcd));

        // When the .NET host that leads the election stops, the other host takes over.
        await one.StopAsync();
        await Eventually.HoldsAsync(() => runs.Started == 2 && runs.Current.Count == 1);
        Assert.Equal("other", await LeaderAsync(etcd));

        // While etcd is down, no .NET host can be sure that it leads the election. So the leader-elected service stops, but its
        // host keeps running.
        await etcd.StopAsync(0);
        await Eventually.HoldsAsync(() => runs.Current.IsEmpty);
        await etcd.StartAsync(0);
        await Eventually.HoldsAsync(() => runs.Started == 3 && runs.Current.Count == 1);
        Assert.False(other.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested);
        await other.StopAsync();
        Assert.Empty(runs.Current);
        Assert.Equal(1, runs.Most);
    }

    [Theory]
    [InlineData("")]
    [InlineData(";namespace=/pay/")]
    public async Task A_host_whose_user_has_one_prefix_needs_it_as_its_namespace_and_is_degraded_without(string setting)
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.AddUserAsync("root", "secret");
        await etcd.Client.GrantRoleAsync("root", "root");
        await etcd.Client.AddUserAsync("pay", "secret");
        await etcd.Client.AddRoleAsync("pay");
        await etcd.Client.GrantPermissionAsync("pay", KeyRange.Prefix("/pay/"), mayRead: true, mayWrite: true);
        await etcd.Client.GrantRoleAsync("pay", "pay");
        await etcd.Client.EnableAuthAsync();
        var logs = new RecordingLogs();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        string login = $"{etcd.Endpoints[0]};callTimeout=1m;password=secret;user=";
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:etcd", $"{login}pay{setting}")]);
        builder.Services.AddSingleton<Microsoft.Extensions.Logging.ILoggerFactory>(logs).AddSingleton(new Runs());
        builder.Services.AddEtcdClient("etcd");
        builder.Services.AddHealthChecks().AddEtcd();
        builder.Services.AddLeaderElected<Worker>("jobs/cleanup");
        builder.Services.AddEtcdRegistration("web", "http://10.0.0.7");
        using IHost host = builder.Build();
        await host.StartAsync();
        async Task<HealthReportEntry> CheckAsync() =>
            (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries.Single().Value;

        if (setting.Length == 0)
        {
            string[] errors = ["Error: The election jobs/cleanup", "Error: The registration services/"];
            await Eventually.HoldsAsync(() => errors
                .All(start => logs.Lines.Any(line => line.StartsWith(start, StringComparison.Ordinal))));
            await Eventually.HoldsAsync(async () => (await CheckAsync()).Status == HealthStatus.Degraded);
            Assert.Contains("namespace", (await CheckAsync()).Description);
        }
        else
        {
            await using var root = new EtcdClient($"{login}root");
            await Eventually.HoldsAsync(async () => await root.CountAsync(KeyRange.Prefix("/pay/jobs/cleanup/")) == 1
                && await root.CountAsync(KeyRange.Prefix("/pay/services/web/")) == 1);
            Assert.Equal(HealthStatus.Healthy, (await CheckAsync()).Status);
        }

        await host.StopAsync();
    }

    /// <summary>Also checks that the registration is deleted when its .NET host stops.</summary>
    [Fact]
    public async Task A_registered_service_puts_its_service_discovery_key_again_after_an_etcd_outage()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:cluster", etcd.Endpoints[0])]);
        builder.Services.AddEtcdClient("cluster", options => options with { CallTimeout = s_ttl });
        builder.Services.AddEtcdRegistration("web", "http://10.0.0.7", options => options.Ttl = s_ttl);
        using IHost host = builder.Build();

        // The .NET host must be able to start while etcd is still down.
        await etcd.StopAsync(0);
        await host.StartAsync();
        await etcd.StartAsync(0);
        const string Key = "services/web/10.0.0.7:80";
        await Eventually.HoldsAsync(async () => (await etcd.Client.GetAsync(Key))?.ValueText == "http://10.0.0.7");
        long lease = (await etcd.Client.GetAsync(Key))!.Lease;
        EtcdClient client = host.Services.GetRequiredService<EtcdClient>();
        await etcd.StopAsync(0);
        await Eventually.HoldsAsync(() => client.Connection.Leases.UntilRenewal == TimeSpan.MaxValue);
        await etcd.StartAsync(0);
        await Eventually.HoldsAsync(async () => await etcd.Client.GetAsync(Key) is { } again && again.Lease != lease);
        await host.StopAsync();
        Assert.Equal(0, await etcd.Client.CountAsync(KeyRange.Prefix("services/")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_stopping_host_waits_for_its_workers_and_about_one_call_timeout_for_the_cluster(bool isDown)
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        TimeSpan timeout = TimeSpan.FromHours(1), ttl = TimeSpan.FromDays(1);
        var runs = new Runs();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.Configure<HostOptions>(options => options.ShutdownTimeout = Timeout.InfiniteTimeSpan);
        builder.Services.AddSingleton(runs).AddSingleton(etcd.Connect(options => options with { CallTimeout = timeout }));
        foreach (string name in (string[])["a", "a", "b"])
        {
            builder.Services.AddLeaderElected<Worker>(name, options => options.Ttl = ttl);
        }

        builder.Services.AddEtcdRegistration("web", "http://127.0.0.1:1", options => options.Ttl = ttl);
        builder.Services.AddEtcdRegistration("web", "http://127.0.0.1:2", options => options.Ttl = ttl);
        IHost host = builder.Build();
        await host.StartAsync();
        await Eventually.HoldsAsync(async () => runs.Started == 2 && await etcd.Client.CountAsync(KeyRange.All) == 5);
        if (isDown)
        {
            await etcd.StopAsync(0);
            Task stopping = host.StopAsync();
            await etcd.AdvanceAsync(timeout);
            await Eventually.HoldsAsync(async () =>
            {
                await etcd.AdvanceAsync(TimeSpan.FromMilliseconds(100));
                return stopping.IsCompleted;
            });
            await stopping;
        }
        else
        {
            await host.StopAsync();
            Assert.Equal(0, await etcd.Client.CountAsync(KeyRange.All));
        }

        Assert.Empty(runs.Current);
        host.Dispose();
    }

    [Fact]
    public async Task AddEtcdServer_runs_an_embedded_member_in_a_generic_host()
    {
        string folder = Directory.CreateTempSubdirectory("quorate-host-").FullName;
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddEtcdServer(options =>
        {
            options.DataDirectory = folder;
            options.ListenClientUrls = ["http://127.0.0.1:0"];
            options.ListenPeerUrls = ["http://127.0.0.1:0"];
        });
        builder.Services.AddKeyedEtcdClient("own", provider => Patient.Options with
        {
            Endpoints = provider.GetRequiredService<Server.Hosting.EmbeddedEtcd>().ClientUrls,
        });
        var runs = new Runs();
        builder.Services.AddSingleton(runs).AddLeaderElected<Worker>("jobs", options => options.Client = "own");
        using (IHost host = builder.Build())
        {
            Assert.Throws<InvalidOperationException>(() =>
                host.Services.GetRequiredService<Server.Hosting.EmbeddedEtcd>().Server);
            await host.StartAsync();
            EtcdClient client = host.Services.GetRequiredKeyedService<EtcdClient>("own");
            await Eventually.HoldsAsync(() => runs.Started == 1);
            MemberInfo member = Assert.Single(await client.ListMembersAsync());
            Assert.Equal(client.Options.Endpoints, member.ClientUrls);
            Assert.DoesNotContain(":0", member.PeerUrls[0]);
            await host.StopAsync();

            var embedded = host.Services.GetRequiredService<Server.Hosting.EmbeddedEtcd>();
            await embedded.StartAsync(default);
            await using EtcdClient again = Patient.Client([.. embedded.ClientUrls]);
            Assert.Equal(member.Id, Assert.Single(await again.ListMembersAsync()).Id);
        }

        Directory.Delete(folder, recursive: true);
    }

    /// <summary>Also checks that an embedded member that was never started leaves no data directory behind.</summary>
    [Fact]
    public void Disposing_an_embedded_member_releases_its_port_even_if_the_host_never_started()
    {
        string folder = Path.Combine(Path.GetTempPath(), $"quorate-host-{Guid.NewGuid():n}");
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddEtcdServer(options => (options.DataDirectory, options.ListenClientUrls, options.ListenPeerUrls) =
            (folder, ["http://127.0.0.1:0"], ["http://127.0.0.1:0"]));
        int port;
        using (ServiceProvider provider = builder.Services.BuildServiceProvider())
        {
            port = new Uri(provider.GetRequiredService<Server.Hosting.EmbeddedEtcd>().ClientUrls[0]).Port;
        }

        Assert.NotEqual(0, port);
        using var listener = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, port);
        listener.Start();
        Assert.False(Directory.Exists(folder));
    }

    [Fact]
    public async Task A_ServiceProvider_that_contains_an_EtcdClient_can_be_disposed_synchronously()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        EtcdClient client;
        using (ServiceProvider provider = new ServiceCollection().AddEtcdClient(etcd.Client.Options).AddServiceDiscoveryCore()
            .AddEtcdServiceEndpointProvider().AddEtcdRegistration("web", "http://10.0.0.7").BuildServiceProvider())
        {
            client = provider.GetRequiredService<EtcdClient>();
            await client.PutAsync("k", "v");
            Assert.NotEmpty(provider.GetServices<IHostedService>());
            Assert.NotEmpty(provider.GetServices<Microsoft.Extensions.ServiceDiscovery.IServiceEndpointProviderFactory>());
        }

        await Assert.ThrowsAsync<ObjectDisposedException>(() => client.GetAsync("k"));
    }

    private static async Task<string?> LeaderAsync(EtcdTestCluster etcd) => (await etcd.Client.GetLeaderAsync("jobs"))?.ValueText;

    private static IHost Build(EtcdTestCluster etcd, string name, Runs runs)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(runs);
        builder.Services.AddSingleton(_ => etcd.Connect(options => options with { CallTimeout = s_ttl }));
        builder.Services.AddLeaderElected<Worker>("jobs", options => (options.Ttl, options.Value) = (s_ttl, name));
        return builder.Build();
    }

    private sealed class Runs
    {
        private int _started;
        private int _most;

        public ConcurrentDictionary<Worker, bool> Current { get; } = [];

        public int Started => _started;

        public int Most => _most;

        public void Begin(Worker worker)
        {
            Current[worker] = true;
            Interlocked.Increment(ref _started);
            _most = Math.Max(_most, Current.Count);
        }
    }

    private sealed class Worker(Runs runs) : BackgroundService
    {
        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            runs.Begin(this);
            await Task.Delay(Timeout.Infinite, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            runs.Current.TryRemove(this, out _);
        }
    }
}
