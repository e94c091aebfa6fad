using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.ServiceDiscovery;
using OpenTelemetry.Trace;
using Quorate.Client;
using Quorate.Client.DependencyInjection;
using Quorate.Client.OpenTelemetry;
using Quorate.DistributedLock;

// The cluster of this host is down for longer than any lease. The host keeps running, and everything recovers.
// With the path of an etcd executable as the argument, the server is a process that is killed. Without, it runs in this process.
TimeSpan lease = TimeSpan.FromSeconds(1);
await using IServer etcd = args is [var executable] ? new ServerProcess(executable) : new TestServer();
await etcd.StartAsync();
await using var admin = new EtcdClient(
    new EtcdClientOptions { Endpoints = [etcd.Endpoint], WaitsForMember = true, CallTimeout = TimeSpan.FromSeconds(60) });
await admin.PutAsync("settings/Greeting", "hello");

HostApplicationBuilder builder = Host.CreateApplicationBuilder();
builder.Logging.SetMinimumLevel(LogLevel.Warning).AddFilter("Microsoft.Extensions.Diagnostics.HealthChecks", LogLevel.None);
builder.Configuration["ConnectionStrings:etcd"] = $"{etcd.Endpoint};callTimeout=5s";
builder.Configuration.AddEtcd("settings/");
builder.Services.AddEtcdClient("etcd").AddEtcdCache<decimal>("prices/");
builder.Services.AddHealthChecks().AddEtcd();
builder.Services.AddLeaderElected<Worker>("jobs/count", options => options.Ttl = lease);
builder.Services.AddEtcdRegistration("web", "http://10.0.0.7:8080", options => options.Ttl = lease);
builder.Services.AddServiceDiscovery().AddEtcdServiceEndpointProvider();
using var spans = new SpanCounter();
builder.Services.AddOpenTelemetry().WithTracing(traces => traces.AddEtcdClientInstrumentation().AddProcessor(spans));
builder.UseOrleans(Silos.Configure);
using IHost host = builder.Build();
await host.StartAsync();
EtcdClient client = host.Services.GetRequiredService<EtcdClient>();
var locks = new EtcdDistributedSynchronizationProvider(client, lease);
EtcdDistributedSynchronizationHandle held = await locks.CreateLock("orders").AcquireAsync();
await UntilAsync("the worker runs on this host", () => Task.FromResult(Worker.Running == 1));
const string Registration = "services/web/10.0.0.7:8080";
await UntilAsync("this host is registered", async () => await client.GetAsync(Registration) is not null);
long lostLease = (await client.GetAsync(Registration))!.Lease;
IAlarmGrain alarm = host.Services.GetRequiredService<IGrainFactory>().GetGrain<IAlarmGrain>(0);
await alarm.SetAsync("before");

await etcd.StopAsync();
Console.WriteLine("-- the cluster is away");
await UntilAsync("the lock is known to be lost", () => Task.FromResult(held.HandleLostToken.IsCancellationRequested));
await UntilAsync("the worker was stopped", () => Task.FromResult(Worker.Running == 0));
await UntilAsync("the silo still answers", async () => await alarm.CountSetAsync() == 1);
var health = host.Services.GetRequiredService<HealthCheckService>();
await UntilAsync("the health check fails", async () => (await health.CheckHealthAsync()).Status == HealthStatus.Unhealthy);
await UntilAsync("failed calls are traced", () => Task.FromResult(spans.Failed > 0));

// The server grants no lease that is shorter than two seconds.
await Task.Delay(3 * lease);
await etcd.StartAsync();
await admin.GetAsync("settings/Greeting");
Console.WriteLine("-- the cluster is back");

await admin.PutAsync("settings/Greeting", "good day");
var settings = host.Services.GetRequiredService<IConfiguration>();
await UntilAsync("a changed setting arrives", () => Task.FromResult(settings["Greeting"] == "good day"));
await admin.PutAsync("prices/tea", "2.5");
var prices = host.Services.GetRequiredService<EtcdCache<decimal>>();
await UntilAsync("a new price arrives", () => Task.FromResult(prices.Current.GetValueOrDefault("tea") == 2.5m));
await UntilAsync("the worker runs again", () => Task.FromResult(Worker.Starts > 1 && Worker.Running == 1));
await UntilAsync("this host is registered again, with a new lease", async () =>
    await client.GetAsync(Registration) is { } registration && registration.Lease != lostLease);
var resolver = host.Services.GetRequiredService<ServiceEndpointResolver>();
await UntilAsync("this host is found by its name", async () =>
    (await resolver.GetEndpointsAsync("http://web", default)).Endpoints is [var endpoint]
    && endpoint.ToString()!.Contains("10.0.0.7", StringComparison.Ordinal));
await using (EtcdDistributedSynchronizationHandle next = await locks.CreateLock("orders").AcquireAsync())
{
    Console.WriteLine($"the lock is free, and its number has grown: {held.FencingToken} < {next.FencingToken}");
}

using (IHost caller = await Silos.ConnectAsync(etcd.Endpoint))
{
    alarm = caller.Services.GetRequiredService<IGrainFactory>().GetGrain<IAlarmGrain>(0);
    await alarm.SetAsync("after");
    await UntilAsync("a new Orleans client finds the silo, and the same grain", async () => await alarm.CountSetAsync() == 2);
    await UntilAsync("both reminders are stored", async () => await alarm.ListAsync() is ["after", "before"]);
    await caller.StopAsync();
}

await held.DisposeAsync();
await host.StopAsync();
Console.WriteLine("done");

static async Task UntilAsync(string what, Func<Task<bool>> holds)
{
    using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
    while (!await holds())
    {
        await Task.Delay(20, limit.Token);
    }

    Console.WriteLine(what);
}

/// <summary>Runs on one host at a time.</summary>
internal sealed class Worker : BackgroundService
{
    private static int s_starts;
    private static int s_running;

    public static int Starts => s_starts;

    public static int Running => s_running;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        Interlocked.Increment(ref s_starts);
        Interlocked.Increment(ref s_running);
        await Task.Delay(Timeout.Infinite, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Interlocked.Decrement(ref s_running);
    }
}
