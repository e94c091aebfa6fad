using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Quorate.Client.Simulation.Core;

namespace Quorate.Client.Simulation.Programs;

/// <summary>
/// A .NET host that runs a background service while it is the elected leader, and registers its URL for service discovery.
/// </summary>
internal sealed class ElectedHost(Scene scene, string name) : ClientProgram(scene, name)
{
    public const string Election = "job";
    public const string Service = "web";

    private string Url => $"http://{Name}:80";

    public override async Task RunAsync(CancellationToken stop)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(this).AddSingleton(Client).AddSingleton(Client.Options.LoggerFactory)
            .AddSingleton<IHostLifetime, NoSignals>()
            .Configure<HostOptions>(options => options.ShutdownTimeout = Timeout.InfiniteTimeSpan)
            .AddLeaderElected<Worker>(Election, options => (options.Ttl, options.Value) = (Scene.Plan.Ttl, Name))
            .AddEtcdRegistration(Service, Url, options => options.Ttl = Scene.Plan.Ttl);
        IHost host = builder.Build();
        host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping
            .Register(() => World.Expect(stop.IsCancellationRequested, "a host shuts down", Name));
        await host.RunAsync(stop);
    }

    public override Finding? Check()
    {
        Holding[] workers = [.. Scene.Holders.Of(Election)];
        if (workers.Length != 1)
        {
            return new Finding("not exactly one elected worker runs", string.Join<Holding>(", ", workers));
        }

        return History.Pairs.Any(pair => pair.Key.ToStringUtf8().StartsWith($"{Election}/", StringComparison.Ordinal)
            && pair.Value.ToStringUtf8() == Name)
            ? Compare(History.Find($"services/{Service}/{Name}:80")?.Value.ToStringUtf8(), Url, "a registration is wrong")
            : new Finding("a host is no candidate", Name);
    }

    private async Task WorkAsync(Leadership leadership, CancellationToken stopping)
    {
        bool fails = World.HasFaults && Scene.Plan.Has(Fault.FailingWorker) && Random.Chance(0.5);
        await Scene.Holders.HoldAsync(new Holding(Name, Election, leadership.Key, leadership.Revision, stopping),
            World.SleepAsync(fails ? Random.Seconds(0, 10) : Timeout.InfiniteTimeSpan, stopping));
        if (!stopping.IsCancellationRequested)
        {
            throw new TaskCanceledException("the HttpClient has timed out", new TimeoutException());
        }
    }

    private sealed class Worker(ElectedHost host, Leadership leadership) : BackgroundService
    {
        protected override Task ExecuteAsync(CancellationToken stoppingToken) => host.WorkAsync(leadership, stoppingToken);
    }

    /// <summary>Replaces the default host lifetime, which would install signal handlers in the simulator's process.</summary>
    private sealed class NoSignals : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
