using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.ServiceDiscovery;
using Quorate.Client.Simulation.Core;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client.Simulation.Programs;

/// <summary>
/// A client program that observes the leader election among the <see cref="ElectedHost"/> programs, and looks up their endpoints
/// by service discovery.
/// </summary>
internal sealed class HostObserver(Scene scene) : ClientProgram(scene, "observer")
{
    private string? _leader;
    private string? _hosts;

    public override async Task RunAsync(CancellationToken stop)
    {
        await using ServiceProvider services = new ServiceCollection().AddSingleton(Client)
            .AddSingleton<TimeProvider>(World.Clock).AddLogging().AddSingleton(Client.Options.LoggerFactory)
            .AddServiceDiscoveryCore().AddEtcdServiceEndpointProvider().BuildServiceProvider();
        ServiceEndpointResolver resolver = services.GetRequiredService<ServiceEndpointResolver>();
        await Task.WhenAll(RepeatAsync(() => ObserveAsync(stop), 1, stop), RepeatAsync(async () =>
        {
            ServiceEndpointSource found = await resolver.GetEndpointsAsync($"http://{ElectedHost.Service}", stop);
            _hosts = string.Join(' ', found.Endpoints.Select(endpoint => new Uri(endpoint.ToString()!).Host).Order());
        }, 3, stop));
    }

    public override Finding? Check()
    {
        string? leader = Under(ElectedHost.Election).MinBy(pair => pair.CreateRevision)?.Key.ToStringUtf8();
        string hosts = string.Join(' ', Under("services").Select(pair => new Uri(pair.Value.ToStringUtf8()).Host).Order());
        return Compare(_leader, leader, "an observer misses the leader") ?? Compare(_hosts, hosts, "service discovery is wrong");
    }

    private IEnumerable<KeyValue> Under(string name) =>
        History.Pairs.Where(pair => pair.Key.ToStringUtf8().StartsWith($"{name}/", StringComparison.Ordinal));

    private async Task ObserveAsync(CancellationToken stop)
    {
        await foreach (EtcdPair leader in Client.ObserveLeaderAsync(ElectedHost.Election, stop))
        {
            _leader = leader.KeyText;
        }
    }
}
