using System.Net.Sockets;
using DnsClient;
using Quorate.Protocol.Transport.NameResolution;

namespace Quorate.Client.Connections;

/// <summary>
/// Finds the members of a cluster by the SRV records of a domain: <c>_etcd-client-ssl._tcp</c> for TLS and
/// <c>_etcd-client._tcp</c> without (spec 06 §18, 07 §2.2).
/// </summary>
internal static class SrvDiscovery
{
    private static readonly (string Name, bool IsSecure)[] s_services = [("etcd-client-ssl", true), ("etcd-client", false)];

    /// <summary>
    /// Returns the client URLs of the members: first those with TLS, and each group in the order of priorities.
    /// </summary>
    /// <param name="service">
    /// The name of the cluster, which is appended to the service names with a hyphen; empty for none.
    /// </param>
    /// <param name="lookup">The DNS client; null for one that uses the system's name servers.</param>
    /// <param name="names">
    /// The resolver settings that expand a short domain to full names; null for those of this machine.
    /// </param>
    /// <exception cref="SocketException">Neither service has records. The message gives the reason for both.</exception>
    public static async Task<IReadOnlyList<SrvMemberAddress>> FindClientsAsync(string domain, string service,
        CancellationToken cancellation, ILookupClient? lookup = null, ResolverSettings? names = null)
    {
        var found = new List<SrvMemberAddress>();
        var errors = new List<string>();
        foreach ((string name, bool isSecure) in s_services)
        {
            string query = SrvLookup.RecordName(SrvLookup.WithSuffix(name, service), domain);
            try
            {
                IReadOnlyList<SrvTarget> targets =
                    await SrvLookup.QueryAsync(query, lookup, names, cancellation).ConfigureAwait(false);
                found.AddRange(
                    targets.Select(each => new SrvMemberAddress(each.Host, each.Port, each.Priority, each.Weight, isSecure)));
                if (targets.Count == 0)
                {
                    errors.Add($"lookup {query}: no such host");
                }
            }
            catch (DnsResponseException error)
            {
                errors.Add($"lookup {query}: {error.Message}");
            }
        }

        return found.Count > 0 ? found : throw new SocketException((int)SocketError.HostNotFound, string.Join(" and ", errors));
    }
}
