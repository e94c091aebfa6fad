using System.Net;
using System.Net.NetworkInformation;
using Quorate.Server.Hosting.Flags;
using Quorate.Transport.Issuing;

namespace Quorate.Server.Hosting.Settings;

/// <summary>The URLs of a member with a cluster secret, and the hosts for which it issues its certificates.</summary>
internal static class SecretUrls
{
    /// <summary>The most local addresses to put into a certificate, because a Kubernetes node can have thousands.</summary>
    private const int MaxLocalAddresses = 32;

    /// <summary>The URLs that need TLS. Those for metrics and probes do not.</summary>
    public static IEnumerable<Flag<IReadOnlyList<EtcdUrl>>> FlagsOf(EtcdOptions options) =>
    [
        options.Member.ListenPeerUrls, options.Member.ListenClientUrls, options.Member.ListenClientHttpUrls,
        options.Clustering.AdvertisePeerUrls, options.Clustering.AdvertiseClientUrls,
    ];

    /// <summary>Switches the default and the chosen URLs to https. Configured http URLs have been refused before.</summary>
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

    /// <summary>Returns every name and address by which a client or a Go member may know this member.</summary>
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
