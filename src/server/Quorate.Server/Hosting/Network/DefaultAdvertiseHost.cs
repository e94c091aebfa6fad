using System.Net;
using System.Net.Sockets;
using Quorate.Diagnostics.Logging;
using Quorate.Protocol.Transport;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Joining;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Hosting.Network;

/// <summary>
/// Chooses the address to announce for a member that listens on all addresses and has none configured: the one from which this
/// machine reaches other networks (spec 06 §8.1, §8.2).
/// </summary>
internal static class DefaultAdvertiseHost
{
    /// <summary>
    /// Returns the options with this machine's address in the advertised peer and client URLs. Each of the two flags is changed
    /// only if it still has its default and the first of its listen URLs is on 0.0.0.0. If the machine has no default route,
    /// nothing is changed.
    /// </summary>
    public static EtcdOptions Apply(EtcdOptions options, EtcdLog log)
    {
        (Flag<IReadOnlyList<EtcdUrl>> Advertised, EtcdUrl Listening)[] pairs =
        [
            (options.Clustering.AdvertisePeerUrls, options.PeerListenUrls[0]),
            (options.Clustering.AdvertiseClientUrls, options.ClientListenUrls[0]),
        ];
        (Flag Advertised, int Port)[] due =
        [
            .. pairs.Where(pair => IsDefault(pair.Advertised) && pair.Listening.Host == "0.0.0.0")
                .Select(pair => (pair.Advertised, pair.Listening.Port)),
        ];
        if (due.Length == 0)
        {
            return options;
        }

        if (Detect() is not { } host)
        {
            log.Info("failed to detect default host", ("error", "could not find default route"));
            return options;
        }

        log.Info("detected default host for advertise", ("host", host.ToString()));
        string text = host.AddressFamily == AddressFamily.InterNetworkV6 ? $"[{host}]" : host.ToString();
        return options.With(due.Select(pair => (pair.Advertised, $"http://{text}:{pair.Port}")));
    }

    private static bool IsDefault(Flag<IReadOnlyList<EtcdUrl>> flag) => flag.Value.SequenceEqual(flag.Fallback);

    /// <summary>
    /// Returns the source address that a packet to a remote network would have, which the system chooses by its default route.
    /// Nothing is sent.
    /// </summary>
    private static IPAddress? Detect()
    {
        // These addresses are reserved for documentation (RFC 5737, RFC 3849), so they should not be in the local network, and
        // the system uses its default route for them.
        foreach (string far in (string[])["192.0.2.1", "198.51.100.1", "2001:db8::1"])
        {
            if (LocalAddresses.SourceFor(IPAddress.Parse(far)) is { } local && !IPAddress.IsLoopback(local))
            {
                return local;
            }
        }

        return null;
    }
}
