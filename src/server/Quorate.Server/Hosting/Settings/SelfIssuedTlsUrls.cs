using System.Net;
using System.Net.NetworkInformation;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Settings;

/// <summary>The URLs of a member with a cluster secret, and the hosts for which it issues its certificates.</summary>
internal static class SelfIssuedTlsUrls
{
    /// <summary>The most local addresses to put into a certificate, because a Kubernetes node can have thousands.</summary>
    private const int MaxLocalAddresses = 32;

    /// <summary>
    /// Returns the flags whose URLs must use TLS with a cluster secret. --listen-metrics-urls is not among them.
    /// </summary>
    public static IEnumerable<Flag<IReadOnlyList<EtcdUrl>>> FlagsOf(EtcdOptions options) =>
    [
        options.Member.ListenPeerUrls, options.Member.ListenClientUrls, options.Member.ListenClientHttpUrls,
        options.Clustering.AdvertisePeerUrls, options.Clustering.AdvertiseClientUrls,
    ];

    /// <summary>
    /// With a cluster secret, switches the default and the automatically chosen URLs to https; validation has already refused
    /// configured http URLs. With --cluster-secret-allow-http, it instead adds an https URL beside each client listen URL.
    /// </summary>
    public static EtcdOptions Apply(EtcdOptions options)
    {
        if (!options.Security.Secret.IsUsed)
        {
            return options;
        }

        if (options.Security.Secret.AllowsHttp.Value)
        {
            Flag<IReadOnlyList<EtcdUrl>>[] clients = [options.Member.ListenClientUrls, options.Member.ListenClientHttpUrls];
            return options.With(clients.Where(flag => flag.Value.Count > 0)
                .Select(flag => ((Flag)flag, string.Join(',', flag.Texts.Union(flag.Texts.Select(WithTls))))));
        }

        return options.With(FlagsOf(options).Where(flag => flag.Value.Count > 0)
            .Select(flag => ((Flag)flag, string.Join(',', flag.Texts.Select(WithTls))))
            .Append((options.Clustering.InitialCluster, WithTls(options.InitialCluster))));
    }

    /// <summary>
    /// Returns the names and addresses to put into this member's certificates, because a client or a Go member may use any of
    /// them to reach it. They come from the flags, this machine's name and interfaces, and loopback, plus the name that all
    /// members share.
    /// </summary>
    public static IReadOnlyList<string> FindHosts(EtcdOptions options)
    {
        IEnumerable<EtcdUrl> urls = FlagsOf(options).Append(options.Monitoring.ListenMetricsUrls).SelectMany(flag => flag.Value)
            .Concat(options.Join.IsUsed ? options.UrlsToJoin : []);
        string[] hosts =
        [
            .. urls.Select(url => url.Host.TrimEnd('.')), .. options.Security.Secret.Hosts.Value.Select(host => host.Trim()),
            Dns.GetHostName(), "localhost", "127.0.0.1", "::1", .. FindLocalAddresses(), Identity.AnyMember,
        ];
        return [.. hosts.Where(host => host is not ("0.0.0.0" or "::") && Identity.IsHost(host))];
    }

    private static string WithTls(string urls) => urls.Replace("http://", "https://", StringComparison.Ordinal);

    private static string[] FindLocalAddresses()
    {
        try
        {
            return [.. NetworkInterface.GetAllNetworkInterfaces().SelectMany(each => each.GetIPProperties().UnicastAddresses)
                .Where(each => !each.Address.IsIPv6LinkLocal).Take(MaxLocalAddresses).Select(each => each.Address.ToString())];
        }
        catch (NetworkInformationException)
        {
            // A sandbox may forbid the query. The addresses in the member's URLs are still covered.
            return [];
        }
    }
}
