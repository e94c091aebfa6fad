using System.Net;
using System.Net.Sockets;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Joining;
using Quorate.Server.Logging;
using Quorate.Transport.NameResolution;
using Quorate.Transport.Tls;

namespace Quorate.Server.Hosting;

/// <summary>
/// Chooses the URLs that the flags of a member with --join leave out. etcd's default, localhost, is of no use to other hosts.
/// </summary>
internal static class JoinUrls
{
    private const int ClientPort = 2379;
    private const int PeerPort = 2380;

    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Returns the options with URLs to listen on and to announce, for peers and for clients, and the address that it has chosen
    /// for them; null if none was needed.
    /// </summary>
    public static async Task<(EtcdOptions Options, IPAddress? Address)> ApplyAsync(EtcdOptions options, EtcdLog log,
        CancellationToken cancellation)
    {
        SecurityFlags security = options.Security;

        // A member must not offer the data of a cluster that has TLS without it.
        bool clientsUseTls = security.CertFile.Value.Length > 0 || security.AutoTls.Value
            || options.UrlsToJoin.Any(url => url.IsTls);
        bool peersUseTls = security.PeerCertFile.Value.Length > 0 || security.PeerAutoTls.Value;
        List<(Flag, string)> changes = [];
        IPAddress? address = null;
        await ChooseAsync(options.Member.ListenPeerUrls, options.Clustering.AdvertisePeerUrls, peersUseTls, PeerPort,
            security.PeerCertFile.Value).ConfigureAwait(false);
        await ChooseAsync(options.Member.ListenClientUrls, options.Clustering.AdvertiseClientUrls, clientsUseTls, ClientPort,
            security.CertFile.Value).ConfigureAwait(false);
        return (options.With(changes), address);

        async Task ChooseAsync(Flag<IReadOnlyList<EtcdUrl>> listen, Flag<IReadOnlyList<EtcdUrl>> advertise, bool usesTls,
            int port, string certFile)
        {
            if (advertise.IsSet)
            {
                if (!listen.IsSet)
                {
                    changes.Add((listen, string.Join(',', advertise.Value.Select(ListenUrlOf).Distinct())));
                }

                return;
            }

            if (!listen.IsSet || listen.Value.Any(IsEverywhere))
            {
                address ??= await FindHostAsync(options, log, cancellation).ConfigureAwait(false);
            }

            string scheme = usesTls ? "https" : "http";
            IReadOnlyList<EtcdUrl> given = listen.IsSet ? listen.Value : [EtcdUrl.Parse($"{scheme}://0.0.0.0:{port}")];
            List<string> announced = [];
            foreach (EtcdUrl url in given)
            {
                announced.Add(await AnnounceAsync(options, url, address, certFile, cancellation).ConfigureAwait(false));
            }

            changes.Add((advertise, string.Join(',', announced.Distinct())));
            if (!listen.IsSet)
            {
                IEnumerable<IPAddress> local =
                    port == ClientPort ? await FindLoopbacksAsync(options, address!, cancellation).ConfigureAwait(false) : [];
                IEnumerable<string> urls = local.Prepend(address!).Select(each => $"{scheme}://{new IPEndPoint(each, port)}");
                changes.Add((listen, string.Join(',', urls)));
            }
        }
    }

    /// <summary>Returns the URL under which others can use a listener.</summary>
    private static async Task<string> AnnounceAsync(EtcdOptions options, EtcdUrl listener, IPAddress? chosen, string certFile,
        CancellationToken cancellation)
    {
        if (listener.IsUnix || !IPAddress.TryParse(listener.Host, out IPAddress? address))
        {
            return listener.Text;
        }

        address = IsEverywhere(listener) ? chosen! : address;

        // With port 0, the URL is completed later by its text. A missing file is reported when the port is bound.
        if (listener is { IsTls: true, Port: not 0 } && File.Exists(certFile) && await CertifiedHost.ChooseAsync(
            CertificateNames.Of(PemFile.Certificates(certFile, PemFile.Read(certFile))[0]), address, HostsToJoin(options),
            host => FindAddressesAsync(host, cancellation), LocalAddresses.Contains).ConfigureAwait(false) is { } name)
        {
            return $"{listener.Scheme}://{name}:{listener.Port}";
        }

        return IsEverywhere(listener) ? $"{listener.Scheme}://{new IPEndPoint(address, listener.Port)}" : listener.Text;
    }

    /// <summary>
    /// Returns the loopback addresses at which programs on this host look for the member: the default of etcdctl, and that of
    /// the host's own name in --join. Those that another server uses are left out.
    /// </summary>
    private static async Task<IEnumerable<IPAddress>> FindLoopbacksAsync(EtcdOptions options, IPAddress chosen,
        CancellationToken cancellation)
    {
        IPAddress[][] named = await Task.WhenAll(HostsToJoin(options).Where(host => !IPAddress.TryParse(host, out _))
            .Select(host => FindAddressesAsync(host, cancellation))).ConfigureAwait(false);
        return named.SelectMany(each => each).Where(LocalAddresses.OfOwnName.Equals).Append(IPAddress.Loopback).Except([chosen])
            .Where(each => LocalAddresses.IsFree(new IPEndPoint(each, ClientPort)));
    }

    private static string[] HostsToJoin(EtcdOptions options) =>
        [.. options.UrlsToJoin.Where(url => !url.IsUnix).Select(url => url.Host)];

    /// <summary>Stores the chosen address for a restart at which the names of --join have no addresses.</summary>
    public static void Remember(EtcdOptions options, IPAddress address, EtcdLog log)
    {
        try
        {
            if (!address.Equals(Recall(options)))
            {
                File.WriteAllText(PathOfAddress(options), $"{address}\n");
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            log.Warn("failed to store the address of this member", ("error", error.Message));
        }
    }

    /// <summary>Returns the address of the last start; null if there is none, or if this host no longer has it.</summary>
    private static IPAddress? Recall(EtcdOptions options) =>
        File.Exists(PathOfAddress(options)) && IPAddress.TryParse(File.ReadAllText(PathOfAddress(options)).Trim(), out var last)
        && last.Equals(LocalAddresses.SourceFor(last)) ? last : null;

    private static string PathOfAddress(EtcdOptions options) => Path.Combine(options.DataDirectory, "member", "joined-address");

    private static bool IsEverywhere(EtcdUrl url) => url.Host is "0.0.0.0" or "::";

    /// <summary>A host name cannot be bound, and its address may change.</summary>
    private static string ListenUrlOf(EtcdUrl url) =>
        url.IsUnix || url.Host == "localhost" || IPAddress.TryParse(url.Host, out _) ? url.Text
            : $"{url.Scheme}://0.0.0.0:{url.Port}";

    /// <summary>
    /// Returns the address of this host on its route to one of the URLs of --join, or else that of the last start. Waits if there
    /// is neither.
    /// </summary>
    private static async Task<IPAddress> FindHostAsync(EtcdOptions options, EtcdLog log, CancellationToken cancellation)
    {
        const int TriesPerLine = 15;
        IReadOnlyList<EtcdUrl> urls = options.UrlsToJoin;
        for (int tries = 0; ; tries++)
        {
            List<IPAddress> sources = [];
            bool reachesAll = true;
            foreach (EtcdUrl url in urls)
            {
                IPAddress[] addresses =
                    url.IsUnix ? [IPAddress.Loopback] : await FindAddressesAsync(url.Host, cancellation).ConfigureAwait(false);
                int before = sources.Count;
                sources.AddRange(addresses.Select(LocalAddresses.SourceFor).OfType<IPAddress>());
                reachesAll &= sources.Count > before;
            }

            // Some systems give their own name a loopback address, and know it before the names of other hosts.
            IPAddress? routable = sources.Where(each => !IPAddress.IsLoopback(each) && !each.IsIPv6LinkLocal)
                .MinBy(each => (int)each.AddressFamily);
            if ((routable ?? (reachesAll ? sources[0] : null)) is { } source)
            {
                log.Info("chose the address from which this host reaches --join", ("host", source.ToString()));
                return source;
            }

            if (Recall(options) is { } last)
            {
                log.Info("chose the address of the last start, because this host has no route to --join",
                    ("host", last.ToString()));
                return last;
            }

            if (tries % TriesPerLine == 0)
            {
                log.Warn("waiting for an address of --join and a route to it, to choose the address of this member",
                    ("join", urls.Select(url => url.Text)));
            }

            await Task.Delay(s_retryInterval, cancellation).ConfigureAwait(false);
        }
    }

    private static async Task<IPAddress[]> FindAddressesAsync(string host, CancellationToken cancellation)
    {
        try
        {
            return await MemberAddresses.FindAsync(host, cancellation).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            return [];
        }
    }
}
