using System.Net;
using System.Net.Sockets;
using Quorate.Server.Logging;

namespace Quorate.Server.Hosting;

/// <summary>
/// Chooses the address to announce for a member that listens on all addresses and has none configured: the one from which this
/// machine reaches other networks (spec 06 §8.1, §8.2).
/// </summary>
internal static class DefaultHost
{
    /// <summary>Returns the options with addresses that others can reach.</summary>
    public static EtcdOptions Apply(EtcdOptions options, EtcdLog log)
    {
        (string Listen, string Advertise)[] pairs =
        [
            ("listen-peer-urls", "initial-advertise-peer-urls"), ("listen-client-urls", "advertise-client-urls"),
        ];
        (string Listen, string Advertise)[] due = [.. pairs.Where(pair => IsDue(options, pair.Listen, pair.Advertise))];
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
        return options.With(due.Select(pair => (pair.Advertise, $"http://{text}:{options.Urls(pair.Listen)[0].Port}")));
    }

    private static bool IsDue(EtcdOptions options, string listen, string advertise) =>
        options.Urls(advertise) is [var only] && only.Text == ServerFlags.ByName[advertise].Default
            && options.Urls(listen)[0].Host == "0.0.0.0";

    /// <summary>
    /// Returns the source address that a packet to a remote network would have, which the system chooses by its default route.
    /// Nothing is sent.
    /// </summary>
    private static IPAddress? Detect()
    {
        // Addresses reserved for documentation (RFC 5737, RFC 3849), which are never in the local network.
        foreach (string far in (string[])["192.0.2.1", "198.51.100.1", "2001:db8::1"])
        {
            var address = IPAddress.Parse(far);
            try
            {
                using var socket = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
                socket.Connect(address, 9);
                if (socket.LocalEndPoint is IPEndPoint local && !IPAddress.IsLoopback(local.Address))
                {
                    return local.Address;
                }
            }
            catch (SocketException)
            {
                // There is no route for this address family.
            }
        }

        return null;
    }
}
