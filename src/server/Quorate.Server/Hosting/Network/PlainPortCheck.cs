using Quorate.Protocol.Transport;
using Quorate.Replication.Membership;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Hosting.Network;

/// <summary>
/// Finds ports that are meant to demand certificates, but are open to the network and have no TLS. That prevents no start:
/// the URLs were written out, and a cluster that moves to TLS gets its certificates before it changes them.
/// </summary>
internal static class PlainPortCheck
{
    public static IEnumerable<Concern> FindConcerns(EtcdOptions options, ulong member)
    {
        (string Callers, bool Demands, IReadOnlyList<EtcdUrl> Urls)[] ports =
        [
            ("client", options.Security.AsksForClientCertificate && !IneffectiveSettingsCheck.IgnoresExternalCas(options),
                options.ClientListenUrls),
            ("peer", options.Security.AsksForPeerCertificate, options.PeerListenUrls),
        ];
        return ports
            .Where(port => port.Demands && !options.Security.Secret.IsUsed && !port.Urls.Any(url => url.IsTls)
                && port.Urls.Any(url => !url.IsUnix && !LoopbackUrls.AreOnLoopback([url.Text])))
            .Select(port => new Concern(ConcernKind.Unprotected, member, $"{options.Name} is set to demand {port.Callers} "
                + $"certificates, but admits anybody, because its {port.Callers} URLs use http. Change them to https"));
    }
}
