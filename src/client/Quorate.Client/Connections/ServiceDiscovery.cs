using System.Net.Sockets;
using DnsClient;
using DnsClient.Protocol;

namespace Quorate.Client.Connections;

/// <summary>
/// Finds the members of a cluster by the SRV records of a domain: <c>_etcd-client-ssl._tcp</c> for TLS and
/// <c>_etcd-client._tcp</c> without (spec 06 §18, 07 §2.2).
/// </summary>
internal static class ServiceDiscovery
{
    /// <summary>
    /// Returns the client URLs of the members: first those with TLS, and each group in the order of priorities.
    /// </summary>
    /// <param name="service">
    /// The name of the cluster, which is appended to the service names with a hyphen; empty for none.
    /// </param>
    /// <param name="lookup">The DNS client; null for one that uses the system's name servers.</param>
    /// <param name="names">The settings for short names; null for those of this machine.</param>
    /// <exception cref="SocketException">Neither service has records. The message gives the reason for both.</exception>
    public static async Task<IReadOnlyList<ServiceTarget>> FindClientsAsync(string domain, string service,
        CancellationToken cancellation, ILookupClient? lookup = null, NameServers? names = null)
    {
        var found = new List<ServiceTarget>();
        var faults = new List<string>();
        foreach (string name in (string[])["etcd-client-ssl", "etcd-client"])
        {
            string question = $"_{name}{(service.Length == 0 ? "" : "-" + service)}._tcp.{domain}";
            try
            {
                SrvRecord[] records = await QueryAsync(lookup ?? NameServers.System, question, names ?? NameServers.Own,
                    cancellation).ConfigureAwait(false);
                found.AddRange(records.Select(record => new ServiceTarget(record.Target.Value.TrimEnd('.'), record.Port,
                    record.Priority, record.Weight, IsSecure: name == "etcd-client-ssl")));
                faults.AddRange(records.Length > 0 ? [] : [$"lookup {question}: no such host"]);
            }
            catch (DnsResponseException error)
            {
                faults.Add($"lookup {question}: {error.Message}");
            }
        }

        return found.Count > 0 ? found : throw new SocketException((int)SocketError.HostNotFound, string.Join(" and ", faults));
    }

    /// <summary>Queries the full names until one has records. Returns its records in the order of priorities.</summary>
    private static async Task<SrvRecord[]> QueryAsync(ILookupClient lookup, string question, NameServers names,
        CancellationToken cancellation)
    {
        foreach (string name in names.FullNames(question))
        {
            IDnsQueryResponse answer = await lookup.QueryAsync(name, QueryType.SRV, cancellationToken: cancellation)
                .ConfigureAwait(false);
            if (answer.Answers.OfType<SrvRecord>().OrderBy(record => record.Priority).ToArray() is { Length: > 0 } records)
            {
                return records;
            }
        }

        return [];
    }
}
