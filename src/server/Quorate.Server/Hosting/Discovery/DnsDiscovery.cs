using System.Globalization;
using System.Net;
using System.Net.Sockets;
using DnsClient;
using Quorate.Diagnostics.Logging;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.NameResolution;
using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Discovery;

/// <summary>Finds the members of a new cluster through the SRV records of a domain (spec 06 §8.4, RFC 2782).</summary>
/// <param name="name">The name of this member.</param>
/// <param name="lookup">The DNS client; null for the system's name servers.</param>
/// <param name="names">The source of the search domains; null for those of this machine.</param>
internal sealed class DnsDiscovery(string name, ClusteringFlags clustering, EtcdLog log, ILookupClient? lookup = null,
    ResolverSettings? names = null)
{
    private static readonly (string Service, string Scheme)[] s_services =
        [("etcd-server-ssl", "https"), ("etcd-server", "http")];

    /// <summary>Returns the members in the format of --initial-cluster.</summary>
    /// <exception cref="IOException">No usable SRV records were found, or this member is not among them.</exception>
    public async Task<string> FindAsync(CancellationToken cancellation)
    {
        const string Failure = "error setting up initial cluster";
        List<string> members = [];
        List<string> errors = [];
        foreach ((string service, string scheme) in s_services)
        {
            string fullService = SrvLookup.WithSuffix(service, clustering.Discovery.SrvName.Value);
            try
            {
                List<string> found = await FindMembersAsync(fullService, scheme, cancellation).ConfigureAwait(false);
                log.Info($"get cluster for {service} SRV",
                    ("service-scheme", scheme),
                    ("service-name", fullService),
                    ("server-name", name),
                    clustering.Discovery.Srv.LogField,
                    ("advertise-peer-urls", clustering.AdvertisePeerUrls.Texts),
                    ("found-cluster", string.Join(',', found)));
                members.AddRange(found);
            }
            catch (Exception error) when (error is DnsResponseException or SocketException or IOException or ArgumentException)
            {
                errors.Add($"error querying DNS SRV records for _{fullService} {error.Message}");
            }
        }

        if (members.Count == 0)
        {
            throw new IOException($"{Failure}: {string.Join("; ", errors)}");
        }

        return members.Any(member => member.StartsWith(name + "=", StringComparison.Ordinal))
            ? string.Join(',', members)
            : throw new IOException($"{Failure}: cannot find local etcd member \"{name}\" in SRV records");
    }

    /// <summary>Returns name=url for each record of a service. Other members get numbers as their names.</summary>
    private async Task<List<string>> FindMembersAsync(string service, string scheme, CancellationToken cancellation)
    {
        string query = SrvLookup.RecordName(service, clustering.Discovery.Srv.Value);
        IReadOnlyList<SrvTarget> targets = await SrvLookup.QueryAsync(query, lookup, names, cancellation).ConfigureAwait(false);
        if (targets.Count == 0)
        {
            throw new IOException($"lookup {query}: no such host");
        }

        List<string> members = [];
        int unnamed = 0;
        foreach (SrvTarget target in targets.OrderBy(each => each.Priority).ThenBy(each => each.Host, StringComparer.Ordinal))
        {
            string url = $"{scheme}://{target.Host}:{target.Port}";
            EtcdUrl? own = await FindOwnUrlAsync(target.Host, target.Port, cancellation).ConfigureAwait(false);
            if (own is not null && own.Scheme != scheme)
            {
                throw new IOException(
                    $"bootstrap at {url} from DNS for {service} has scheme mismatch with expected peer {own.Text}");
            }

            string member = own is not null ? name : (unnamed++).ToString(CultureInfo.InvariantCulture);
            members.Add($"{member}={url}");
            log.Info("got bootstrap from DNS for etcd-server", ("node", members[^1]));
        }

        return members;
    }

    /// <summary>
    /// Returns the advertised peer URL of this member that leads to this host and port: its port is equal, and its host has the
    /// same name or shares an IP address. Returns null if there is none.
    /// </summary>
    private async Task<EtcdUrl?> FindOwnUrlAsync(string host, int port, CancellationToken cancellation)
    {
        IPAddress[] there = await AddressesAsync(host, cancellation).ConfigureAwait(false);
        foreach (EtcdUrl url in clustering.AdvertisePeerUrls.Value.Where(url => url.Port == port))
        {
            IPAddress[] own = await AddressesAsync(url.Host, cancellation).ConfigureAwait(false);
            if (string.Equals(url.Host, host, StringComparison.OrdinalIgnoreCase) || own.Intersect(there).Any())
            {
                return url;
            }
        }

        return null;
    }

    private static async Task<IPAddress[]> AddressesAsync(string host, CancellationToken cancellation)
    {
        try
        {
            return await HostLookup.FindAsync(host, cancellation).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            // Another member's name may not be in DNS yet. Treat it as having no addresses, instead of failing the discovery.
            return [];
        }
    }
}
