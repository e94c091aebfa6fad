using System.Net;
using System.Net.Sockets;

namespace Quorate.Transport.NameResolution;

/// <summary>Resolves a host name that stands for one or more members.</summary>
internal static class MemberAddresses
{
    /// <summary>
    /// Returns the IPv4 addresses of a host, or its IPv6 addresses if it has none, in a fixed order. So a member with an address
    /// of each kind counts once. Throws a <see cref="SocketException"/> if there is none.
    /// </summary>
    public static async Task<IPAddress[]> FindAsync(string host, CancellationToken cancellation)
    {
        IPAddress[] all = await HostLookup.FindAsync(host, cancellation).ConfigureAwait(false);
        IPAddress[] version4 = Array.FindAll(all, address => address.AddressFamily == AddressFamily.InterNetwork);
        return [.. (version4.Length > 0 ? version4 : all).OrderBy(each => each.ToString(), StringComparer.Ordinal)];
    }
}
