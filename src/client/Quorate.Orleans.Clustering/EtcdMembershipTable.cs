using System.Globalization;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Quorate.Client;

namespace Quorate.Orleans.Clustering;

/// <summary>
/// Stores the membership of silos. Each change is one transaction that updates a row and the version of the table.
/// </summary>
internal sealed class EtcdMembershipTable(EtcdClient client, IOptions<ClusterOptions> cluster, string prefix) : IMembershipTable
{
    private readonly MembershipKeys _keys = new(prefix, cluster.Value.ClusterId);

    public async Task InitializeMembershipTable(bool tryInitTableVersion)
    {
        if (tryInitTableVersion)
        {
            await client.CommitAsync(new EtcdTransaction().If(Condition.IsMissing(_keys.Version))
                .Then(Operation.Put(_keys.Version, "0"))).ConfigureAwait(false);
        }
    }

    public Task DeleteMembershipTableEntries(string clusterId) =>
        client.DeleteAsync(KeyRange.Prefix(new MembershipKeys(prefix, clusterId).All));

    public async Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate)
    {
        foreach ((MembershipEntry entry, string etag) in (await ReadAll().ConfigureAwait(false)).Members)
        {
            DateTime last = entry.IAmAliveTime > entry.StartTime ? entry.IAmAliveTime : entry.StartTime;
            if (entry.Status != SiloStatus.Active && last < beforeDate.UtcDateTime)
            {
                string row = _keys.RowOf(entry.SiloAddress);
                await client.CommitAsync(new EtcdTransaction().If(MembershipKeys.IsAt(row, etag))
                    .Then(Operation.Delete(row), Operation.Delete(_keys.AliveOf(entry.SiloAddress)))).ConfigureAwait(false);
            }
        }
    }

    public async Task<MembershipTableData> ReadRow(SiloAddress key)
    {
        TransactionResult read = await client.CommitAsync(new EtcdTransaction().Then(Operation.Get(_keys.Version),
            Operation.Get(_keys.RowOf(key)), Operation.Get(_keys.AliveOf(key)))).ConfigureAwait(false);
        return _keys.Read([.. read.Results.SelectMany(result => result.Pairs)]);
    }

    public async Task<MembershipTableData> ReadAll() =>
        _keys.Read(await client.GetPrefixAsync(_keys.All).ConfigureAwait(false));

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) => PutAsync(entry, "0", tableVersion);

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        PutAsync(entry, etag, tableVersion);

    public Task UpdateIAmAlive(MembershipEntry entry) =>
        client.PutAsync(_keys.AliveOf(entry.SiloAddress), MembershipKeys.Text(entry.IAmAliveTime));

    /// <summary>Returns false if another silo has changed the table since it was read.</summary>
    private async Task<bool> PutAsync(MembershipEntry entry, string etag, TableVersion version)
    {
        string row = _keys.RowOf(entry.SiloAddress);
        TransactionResult result = await client.CommitAsync(new EtcdTransaction()
            .If(MembershipKeys.IsAt(_keys.Version, version.VersionEtag), MembershipKeys.IsAt(row, etag))
            .Then(Operation.Put(_keys.Version, version.Version.ToString(CultureInfo.InvariantCulture)),
                Operation.Put(row, MembershipKeys.Write(entry)))).ConfigureAwait(false);
        return result.Succeeded;
    }
}
