using System.Net;
using System.Net.Sockets;
using Quorate.Diagnostics.Logging;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.NameResolution;
using Quorate.Protocol.Transport.Tls;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Joining;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Hosting.Network;

/// <summary>
/// Chooses the URLs that the flags of a member with --join leave out. etcd's default, localhost, is of no use to other hosts.
/// </summary>
internal sealed class JoinDefaultUrlChooser(EtcdOptions options, EtcdLog log)
{
    private const int ClientPort = 2379;
    private const int PeerPort = 2380;
    private const int TriesPerLine = 15;

    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(1);

    private readonly string[] _hostsToJoin = [.. options.UrlsToJoin.Where(url => !url.IsUnix).Select(url => url.Host)];
    private readonly List<(IPEndPoint Listener, string Name)> _names = [];

    /// <summary>
    /// Called when <see cref="ApplyAsync"/> cannot choose yet, and begins to wait for DNS or for a network route.
    /// </summary>
    public Action? Waiting { get; init; }

    /// <summary>Returns the addresses of a host; none if it is unknown.</summary>
    public Func<string, CancellationToken, Task<IPAddress[]>> Resolve { get; init; } = FindAddressesAsync;

    /// <summary>
    /// Whether a client URL that is chosen uses TLS. It must if the --join URLs do, or it would expose the data in plain text.
    /// </summary>
    public static bool ClientsUseTls(EtcdOptions options) =>
        options.Security.CertFile.Value.Length > 0 || options.Security.AutoTls.Value || options.UrlsToJoin.Any(url => url.IsTls);

    /// <summary>Returns the options with URLs to listen on and to announce, for peers and for clients.</summary>
    public async Task<(EtcdOptions Options, AdvertisedHosts Chosen)> ApplyAsync(CancellationToken cancellation)
    {
        SecurityFlags security = options.Security;
        bool clientsUseTls = ClientsUseTls(options);
        bool peersUseTls = security.PeerCertFile.Value.Length > 0 || security.PeerAutoTls.Value;
        List<(Flag, string)> changes = [];
        IPAddress? address = null;
        await ChooseAsync(options.Member.ListenPeerUrls, options.Clustering.AdvertisePeerUrls, peersUseTls, PeerPort,
            security.PeerCertFile.Value).ConfigureAwait(false);
        bool isLoopback = await HasLoopbackAsync(_names.Select(each => each.Name), cancellation).ConfigureAwait(false);
        await ChooseAsync(options.Member.ListenClientUrls, options.Clustering.AdvertiseClientUrls, clientsUseTls, ClientPort,
            security.CertFile.Value).ConfigureAwait(false);
        return (options.With(changes), new AdvertisedHosts(address, _names) { PeerNameIsLoopbackHere = isLoopback });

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
                address ??= await FindHostAsync(cancellation).ConfigureAwait(false);
            }

            string scheme = usesTls ? "https" : "http";
            IReadOnlyList<EtcdUrl> given = listen.IsSet ? listen.Value : [EtcdUrl.Parse($"{scheme}://0.0.0.0:{port}")];
            List<string> announced = [];
            foreach (EtcdUrl url in given)
            {
                announced.Add(await AnnounceAsync(url, address, certFile, port == PeerPort, cancellation).ConfigureAwait(false));
            }

            changes.Add((advertise, string.Join(',', announced.Distinct())));
            if (!listen.IsSet)
            {
                IEnumerable<IPAddress> local =
                    port == ClientPort ? await FindLoopbacksAsync(address!, cancellation).ConfigureAwait(false) : [];
                IEnumerable<string> urls = local.Prepend(address!).Select(each => $"{scheme}://{new IPEndPoint(each, port)}");
                changes.Add((listen, string.Join(',', urls)));
            }
        }
    }

    /// <summary>
    /// Returns the URL to advertise for a listener. Its host is a name from the certificate if TLS needs one, and 0.0.0.0 is
    /// otherwise replaced by the chosen address.
    /// </summary>
    private async Task<string> AnnounceAsync(EtcdUrl listener, IPAddress? chosen, string certFile, bool isForPeers,
        CancellationToken cancellation)
    {
        if (listener.IsUnix || !IPAddress.TryParse(listener.Host, out IPAddress? address))
        {
            return listener.Text;
        }

        var place = new IPEndPoint(IsEverywhere(listener) ? chosen! : address, listener.Port);

        // Look for a name in the certificate, except in two cases. With port 0, the announced URL must stay equal to the
        // listener's, because the chosen port is later filled in by comparing their texts. And a missing certificate file is
        // reported later, when the port is bound.
        if (listener is { IsTls: true, Port: not 0 } && File.Exists(certFile)
            && await FindNameAsync(place, certFile, isForPeers, cancellation).ConfigureAwait(false) is { } name)
        {
            _names.Add((place, name));
            return $"{listener.Scheme}://{name}:{listener.Port}";
        }

        return IsEverywhere(listener) ? $"{listener.Scheme}://{place}" : listener.Text;
    }

    /// <summary>
    /// Returns the host name to advertise for a listener; null if the certificate covers its IP address, or has no suitable name.
    /// If a peer listener's address has changed, this waits until a name of the certificate resolves to the new address, or the
    /// certificate covers it.
    /// </summary>
    private async Task<string?> FindNameAsync(IPEndPoint place, string certFile, bool isForPeers, CancellationToken cancellation)
    {
        for (int tries = 0; ; tries++)
        {
            var certificate = CertificateNames.Of(PemFile.Certificates(certFile, PemFile.Read(certFile))[0]);
            if (certificate.Match(place.Address.ToString()))
            {
                return null;
            }

            (IPEndPoint? before, string? last) = AdvertisedHosts.Read(options.Record).Names
                .Where(each => each.Listener.Port == place.Port && certificate.Match(each.Name))
                .OrderByDescending(each => each.Listener.Equals(place)).FirstOrDefault();
            string? name = await CertificateHostName.ChooseAsync(certificate, place.Address, _hostsToJoin, last,
                host => Resolve(host, cancellation), LocalAddresses.Contains).ConfigureAwait(false);
            if ((name ?? last) is null)
            {
                // This is only a warning, because clients may verify the certificate against another name, such as that of a load
                // balancer.
                log.Warn("the certificate covers neither the announced address nor a name that resolves to this host",
                    ("cert-file", certFile), ("address", place.ToString()), ("names", certificate.Names));
            }

            if (name is not null || last is null || !isForPeers || place.Equals(before))
            {
                return name ?? last;
            }

            // The member has a new address, but the name from its last start does not resolve to it. This process may be a copy
            // of a member that still runs at the old address. If it announced the same peer URL, the cluster could not tell the
            // two apart, so wait until DNS confirms the move.
            await PauseAsync(tries, "waiting for the name of this member to resolve to its new address", cancellation,
                ("cause", $"{last} does not resolve to {place.Address} alone, and {certFile} does not cover that address"),
                ("remedy", "update DNS or the certificate, or set --initial-advertise-peer-urls")).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns the loopback addresses on which to listen for clients as well: 127.0.0.1, which is the default of etcdctl, and
    /// 127.0.1.1 if an advertised name or a name in --join resolves to it on this host. The chosen address is left out, and so
    /// are addresses whose client port is in use.
    /// </summary>
    private async Task<IEnumerable<IPAddress>> FindLoopbacksAsync(IPAddress chosen, CancellationToken cancellation)
    {
        IEnumerable<string> hosts = _hostsToJoin.Union(_names.Select(each => each.Name));
        IPAddress[] named = await HasLoopbackAsync(hosts, cancellation).ConfigureAwait(false) ? [LocalAddresses.OfOwnName] : [];
        return named.Append(IPAddress.Loopback).Except([chosen])
            .Where(each => LocalAddresses.IsFree(new IPEndPoint(each, ClientPort)));
    }

    private async Task<bool> HasLoopbackAsync(IEnumerable<string> hosts, CancellationToken cancellation) =>
        (await Task.WhenAll(hosts.Where(host => !IPAddress.TryParse(host, out _)).Select(host => Resolve(host, cancellation)))
            .ConfigureAwait(false)).Any(found => found.Contains(LocalAddresses.OfOwnName));

    private static bool IsEverywhere(EtcdUrl url) => url.Host is "0.0.0.0" or "::";

    /// <summary>
    /// Returns the URL to listen on for an advertised one. A host name other than localhost is replaced by 0.0.0.0, because a
    /// name cannot be bound, and its address may change.
    /// </summary>
    private static string ListenUrlOf(EtcdUrl url) =>
        url.IsUnix || url.Host == "localhost" || IPAddress.TryParse(url.Host, out _) ? url.Text
            : $"{url.Scheme}://0.0.0.0:{url.Port}";

    /// <summary>
    /// Returns the source address with which this host reaches one of the URLs of --join. If there is no suitable one, it returns
    /// the address that the last start chose, provided that this host still has it. If that fails too, it retries every second.
    /// </summary>
    private async Task<IPAddress> FindHostAsync(CancellationToken cancellation)
    {
        IReadOnlyList<EtcdUrl> urls = options.UrlsToJoin;
        for (int tries = 0; ; tries++)
        {
            List<IPAddress> sources = [];
            bool reachesAll = true;
            foreach (EtcdUrl url in urls)
            {
                IPAddress[] addresses =
                    url.IsUnix ? [IPAddress.Loopback] : await Resolve(url.Host, cancellation).ConfigureAwait(false);
                int before = sources.Count;
                sources.AddRange(addresses.Select(LocalAddresses.SourceFor).OfType<IPAddress>());
                reachesAll &= sources.Count > before;
            }

            // Prefer an address that other hosts can reach. Accept a loopback address only if every --join URL has a route: some
            // systems resolve their own name to loopback, and know it before DNS has the names of the other hosts.
            IPAddress? routable = sources.Where(each => !IPAddress.IsLoopback(each) && !each.IsIPv6LinkLocal)
                .MinBy(each => (int)each.AddressFamily);
            if ((routable ?? (reachesAll ? sources[0] : null)) is { } source)
            {
                log.Info("chose the address from which this host reaches --join", ("host", source.ToString()));
                return source;
            }

            if (AdvertisedHosts.Read(options.Record).Address is { } last && last.Equals(LocalAddresses.SourceFor(last)))
            {
                log.Info("chose the address of the last start, because this host has no route to --join",
                    ("host", last.ToString()));
                return last;
            }

            await PauseAsync(tries, "waiting for an address of --join and a route to it, to choose the address of this member",
                cancellation, ("join", urls.Select(url => url.Text))).ConfigureAwait(false);
        }
    }

    private Task PauseAsync(int tries, string message, CancellationToken cancellation, params (string, object?)[] fields)
    {
        if (tries % TriesPerLine == 0)
        {
            log.Warn(message, fields);
        }

        if (tries == 0)
        {
            Waiting?.Invoke();
        }

        return Task.Delay(s_retryInterval, cancellation);
    }

    public static async Task<IPAddress[]> FindAddressesAsync(string host, CancellationToken cancellation)
    {
        try
        {
            return await MemberHostResolver.FindAsync(host, cancellation).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            return [];
        }
    }
}
