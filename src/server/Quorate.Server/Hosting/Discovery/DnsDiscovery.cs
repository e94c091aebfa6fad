using System.Net;
using System.Net.Sockets;
using DnsClient;
using DnsClient.Protocol;
using Quorate.Client.Connections;
using Quorate.Server.Logging;

namespace Quorate.Server.Hosting.Discovery;

/// <summary>Finds the members of a new cluster through the SRV records of a domain (spec 06 §8.4, RFC 2782).</summary>
internal static class DnsDiscovery
{
    /// <summary>
    /// Returns the members in the format of --initial-cluster. Throws an <see cref="IOException"/> if this member is not among
    /// them.
    /// </summary>
    /// <param name="lookup">The DNS client; null for the system's name servers.</param>
    public static async Task<string> FindAsync(EtcdOptions options, EtcdLog log, CancellationToken cancellation,
        ILookupClient? lookup = null)
    {
        IReadOnlyList<EtcdUrl> advertised = options.Urls("initial-advertise-peer-urls");
        List<string> members = [];
        List<string> errors = [];
        foreach ((string service, string scheme) in ((string, string)[])[("etcd-server-ssl", "https"), ("etcd-server", "http")])
        {
            string name = options.Text("discovery-srv-name") is { Length: > 0 } ending ? $"{service}-{ending}" : service;
            try
            {
                IReadOnlyList<string> found =
                    await AskAsync(lookup ?? NameServers.System, name, scheme, options, advertised, log,
                    cancellation).ConfigureAwait(false);
                log.Info($"get cluster for {service} SRV", ("service-scheme", scheme), ("service-name", name),
                    ("server-name", options.Name),
                    ("discovery-srv", options.Text("discovery-srv")),
                        ("advertise-peer-urls", advertised.Select(url => url.Text)), ("found-cluster", string.Join(',', found)));
                members.AddRange(found);
            }
            catch (Exception error) when (error is DnsResponseException or SocketException or IOException or ArgumentException)
            {
                errors.Add($"error querying DNS SRV records for _{name} {error.Message}");
            }
        }

        if (members.Count == 0)
        {
            throw new IOException($"error setting up initial cluster: {string.Join("; ", errors)}");
        }

        return members.Any(member => member.StartsWith(options.Name + "=", StringComparison.Ordinal))
            ? string.Join(',', members)
            : throw new IOException($"error setting up initial cluster: cannot find local etcd member \"{options.Name}\" in SRV records");
    }

    private static async Task<IReadOnlyList<string>> AskAsync(ILookupClient lookup, string service, string scheme,
        EtcdOptions options,
        IReadOnlyList<EtcdUrl> advertised, EtcdLog log, CancellationToken cancellation)
    {
        string question = $"_{service}._tcp.{options.Text("discovery-srv")}";
        IDnsQueryResponse answer =
            await lookup.QueryAsync(question, QueryType.SRV, cancellationToken: cancellation).ConfigureAwait(false);
        if (!answer.Answers.OfType<SrvRecord>().Any())
        {
            throw new IOException($"lookup {question}: no such host");
        }

        List<string> members = [];
        int unnamed = 0;
        foreach (SrvRecord record in answer.Answers.OfType<SrvRecord>().OrderBy(record => record.Priority).ThenBy(record =>
            record.Target.Value, StringComparer.Ordinal))
        {
            string host = record.Target.Value.TrimEnd('.');
            EtcdUrl? own = await OwnAsync(host, record.Port, advertised, cancellation).ConfigureAwait(false);
            if (own is not null && own.Scheme != scheme)
            {
                throw new IOException($"bootstrap at {scheme}://{host}:{record.Port} from DNS for {service} has scheme mismatch with expected peer {own.Text}");
            }

            string name = own is not null
                ? options.Name : (unnamed++).ToString(System.Globalization.CultureInfo.InvariantCulture);
            members.Add($"{name}={scheme}://{host}:{record.Port}");
            log.Info("got bootstrap from DNS for etcd-server", ("node", members[^1]));
        }

        return members;
    }

    /// <summary>Returns the announced URL of this member that has the same address and port; null if there is none.</summary>
    private static async Task<EtcdUrl?> OwnAsync(string host, ushort port, IReadOnlyList<EtcdUrl> advertised,
        CancellationToken cancellation)
    {
        IPAddress[] there = await AddressesAsync(host, cancellation).ConfigureAwait(false);
        foreach (EtcdUrl url in advertised.Where(url => url.Port == port))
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
            return await Dns.GetHostAddressesAsync(host, cancellation).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            // Another member's name may not be published yet.
            return [];
        }
    }
}
