using System.Net;
using System.Net.Sockets;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Logging;
using Quorate.Transport.NameResolution;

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
        await ChooseAsync(options.Member.ListenPeerUrls, options.Clustering.AdvertisePeerUrls, peersUseTls, PeerPort)
            .ConfigureAwait(false);
        await ChooseAsync(options.Member.ListenClientUrls, options.Clustering.AdvertiseClientUrls, clientsUseTls, ClientPort)
            .ConfigureAwait(false);
        return (options.With(changes), address);

        async Task ChooseAsync(Flag<IReadOnlyList<EtcdUrl>> listen, Flag<IReadOnlyList<EtcdUrl>> advertise, bool usesTls,
            int port)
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

            string host = address?.AddressFamily == AddressFamily.InterNetworkV6 ? $"[{address}]" : $"{address}";
            string urls = listen.IsSet
                ? string.Join(',', listen.Value.Select(url => IsEverywhere(url) ? $"{url.Scheme}://{host}:{url.Port}" : url.Text))
                : $"{(usesTls ? "https" : "http")}://{host}:{port}";
            changes.Add((advertise, urls));
            if (!listen.IsSet)
            {
                changes.Add((listen, urls));
            }
        }
    }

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
        && last.Equals(DefaultHost.SourceFor(last)) ? last : null;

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
                IPAddress[] addresses = await FindAddressesAsync(url, cancellation).ConfigureAwait(false);
                int before = sources.Count;
                sources.AddRange(addresses.Select(DefaultHost.SourceFor).OfType<IPAddress>());
                reachesAll &= sources.Count > before;
            }

            // Some systems give their own name a loopback address, and know it before the names of other hosts.
            if ((sources.Find(each => !IPAddress.IsLoopback(each)) ?? (reachesAll ? sources[0] : null)) is { } source)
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

    private static async Task<IPAddress[]> FindAddressesAsync(EtcdUrl url, CancellationToken cancellation)
    {
        try
        {
            return url.IsUnix ? [IPAddress.Loopback]
                : await MemberAddresses.FindAsync(url.Host, cancellation).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            return [];
        }
    }
}
