using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;
using Quorate.Client;

namespace Quorate.Orleans.Clustering;

/// <summary>Lists the silos that accept connections from Orleans clients.</summary>
internal sealed class EtcdGatewayList(EtcdClient client, IOptions<ClusterOptions> cluster, IOptions<GatewayOptions> gateways,
    string prefix) : IGatewayListProvider
{
    private readonly MembershipKeys _keys = new(prefix, cluster.Value.ClusterId);

    public TimeSpan MaxStaleness => gateways.Value.GatewayListRefreshPeriod;

    public bool IsUpdatable => true;

    public Task InitializeGatewayListProvider() => Task.CompletedTask;

    public async Task<IList<Uri>> GetGateways()
    {
        MembershipTableData table = _keys.Read(await client.GetPrefixAsync(_keys.All).ConfigureAwait(false));
        return [.. table.Members.Select(row => row.Item1)
            .Where(silo => silo.Status == SiloStatus.Active && silo.ProxyPort > 0)
            .Select(silo => SiloAddress.New(silo.SiloAddress.Endpoint.Address, silo.ProxyPort, silo.SiloAddress.Generation))
            .Select(gateway => gateway.ToGatewayUri())];
    }
}
