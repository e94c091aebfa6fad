using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;
using Quorate.Client;

namespace Quorate.Orleans.Clustering;

/// <summary>Lists the silos that accept connections from Orleans clients.</summary>
internal sealed class EtcdGatewayList(EtcdClient client, IOptions<ClusterOptions> cluster, IOptions<GatewayOptions> gateways,
    string prefix) : IGatewayListProvider
{
    private readonly MembershipSchema _keys = new(prefix, cluster.Value.ClusterId);

    public TimeSpan MaxStaleness => gateways.Value.GatewayListRefreshPeriod;

    public bool IsUpdatable => true;

    public Task InitializeGatewayListProviderAsync(CancellationToken cancellationToken = default) => Task.CompletedTask;

    public async Task<IList<Uri>> GetGatewaysAsync(CancellationToken cancellationToken = default)
    {
        MembershipTableData table = _keys.Read(await client.GetPrefixAsync(_keys.All, cancellationToken).ConfigureAwait(false));
        return [.. table.Members.Select(row => row.Item1)
            .Where(silo => silo.Status == SiloStatus.Active && silo.ProxyPort > 0)
            .Select(silo => SiloAddress.New(silo.SiloAddress.Endpoint.Address, silo.ProxyPort, silo.SiloAddress.Generation))
            .Select(gateway => gateway.ToGatewayUri())];
    }

    // The interface still requires these older overloads, which take no cancellation token.
    Task IGatewayListProvider.InitializeGatewayListProvider() => InitializeGatewayListProviderAsync();

    Task<IList<Uri>> IGatewayListProvider.GetGateways() => GetGatewaysAsync();
}
