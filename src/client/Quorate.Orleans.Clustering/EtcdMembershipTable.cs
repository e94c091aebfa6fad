using System.Globalization;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Quorate.Client;

namespace Quorate.Orleans.Clustering;

/// <summary>
/// Stores the membership of silos. Each insertion or update of a row is one transaction that also writes the version of the
/// table.
/// </summary>
internal sealed class EtcdMembershipTable(EtcdClient client, IOptions<ClusterOptions> cluster, string prefix) : IMembershipTable
{
    private readonly MembershipSchema _keys = new(prefix, cluster.Value.ClusterId);

    public async Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken = default)
    {
        if (tryInitTableVersion)
        {
            await client.CommitAsync(new EtcdTransaction().If(Condition.IsMissing(_keys.Version))
                .Then(Operation.Put(_keys.Version, "0")), cancellationToken).ConfigureAwait(false);
        }
    }

    public Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken = default) =>
        client.DeleteAsync(KeyRange.Prefix(new MembershipSchema(prefix, clusterId).All), cancellationToken);

    public async Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken = default)
    {
        foreach ((MembershipEntry entry, string etag) in (await ReadAllAsync(cancellationToken).ConfigureAwait(false)).Members)
        {
            DateTime last = entry.IAmAliveTime > entry.StartTime ? entry.IAmAliveTime : entry.StartTime;
            if (entry.Status != SiloStatus.Active && last < beforeDate.UtcDateTime)
            {
                string row = _keys.RowOf(entry.SiloAddress);
                await client.CommitAsync(new EtcdTransaction().If(MembershipSchema.IsAt(row, etag))
                    .Then(Operation.Delete(row), Operation.Delete(_keys.AliveOf(entry.SiloAddress))), cancellationToken)
                    .ConfigureAwait(false);
            }
        }
    }

    public async Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken = default)
    {
        TransactionResult read = await client.CommitAsync(new EtcdTransaction().Then(Operation.Get(_keys.Version),
            Operation.Get(_keys.RowOf(key)), Operation.Get(_keys.AliveOf(key))), cancellationToken).ConfigureAwait(false);
        return _keys.Read([.. read.Results.SelectMany(result => result.Pairs)]);
    }

    public async Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken = default) =>
        _keys.Read(await client.GetPrefixAsync(_keys.All, cancellationToken).ConfigureAwait(false));

    public Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion,
        CancellationToken cancellationToken = default) => UpdateRowAsync(entry, "0", tableVersion, cancellationToken);

    /// <summary>
    /// Writes a silo's row and the table's new version in one transaction. Returns false, and writes nothing, if the row or the
    /// version has changed since the caller read their etags.
    /// </summary>
    public async Task<bool> UpdateRowAsync(MembershipEntry entry, string etag, TableVersion tableVersion,
        CancellationToken cancellationToken = default)
    {
        string row = _keys.RowOf(entry.SiloAddress);
        TransactionResult result = await client.CommitAsync(new EtcdTransaction()
            .If(MembershipSchema.IsAt(_keys.Version, tableVersion.VersionEtag), MembershipSchema.IsAt(row, etag))
            .Then(Operation.Put(_keys.Version, tableVersion.Version.ToString(CultureInfo.InvariantCulture)),
                Operation.Put(row, MembershipSchema.Write(entry))), cancellationToken).ConfigureAwait(false);
        return result.Succeeded;
    }

    public Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken = default) =>
        client.PutAsync(_keys.AliveOf(entry.SiloAddress), MembershipSchema.Text(entry.IAmAliveTime), cancellationToken);

    // The interface still requires these obsolete overloads, which take no cancellation token.
    Task IMembershipTable.InitializeMembershipTable(bool tryInitTableVersion) =>
        InitializeMembershipTableAsync(tryInitTableVersion);

    Task IMembershipTable.DeleteMembershipTableEntries(string clusterId) => DeleteMembershipTableEntriesAsync(clusterId);

    Task IMembershipTable.CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => CleanupDefunctSiloEntriesAsync(beforeDate);

    Task<MembershipTableData> IMembershipTable.ReadRow(SiloAddress key) => ReadRowAsync(key);

    Task<MembershipTableData> IMembershipTable.ReadAll() => ReadAllAsync();

    Task<bool> IMembershipTable.InsertRow(MembershipEntry entry, TableVersion tableVersion) =>
        InsertRowAsync(entry, tableVersion);

    Task<bool> IMembershipTable.UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        UpdateRowAsync(entry, etag, tableVersion);

    Task IMembershipTable.UpdateIAmAlive(MembershipEntry entry) => UpdateIAmAliveAsync(entry);
}
