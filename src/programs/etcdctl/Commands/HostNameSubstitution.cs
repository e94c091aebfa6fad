using System.Net;
using System.Net.Sockets;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.NameResolution;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Replaces the IP addresses in members' URLs with the host names that the operator has used for them, because names stay valid
/// when hosts get new addresses.
/// </summary>
internal sealed class HostNameSubstitution
{
    /// <summary>
    /// The address that Debian and Ubuntu give the host's own name in /etc/hosts. A name that resolves to it is taken to stand
    /// for the host's real addresses too.
    /// </summary>
    private static readonly IPAddress s_ofOwnName = IPAddress.Parse("127.0.1.1");

    public Func<string, Task<IPAddress[]>> Resolve { get; init; } = host => MemberHostResolver.FindAsync(host, default);

    /// <summary>
    /// Returns the URLs, sorted and without duplicates. An IP address in them is replaced by a host name from the given endpoints
    /// if that name resolves to the address.
    /// </summary>
    /// <param name="urls">The members' https URLs.</param>
    /// <param name="given">The endpoints that the operator has typed.</param>
    public async Task<string[]> ApplyAsync(IEnumerable<string> urls, IEnumerable<string> given)
    {
        (string Name, IPAddress[] Addresses)[] names = await Task.WhenAll(given
            .Where(text => ClientEndpoint.GetValidationError(text) is null).Select(text => ClientEndpoint.Parse(text).Place)
            .OfType<DnsEndPoint>().Select(place => place.Host).Distinct().Select(TryResolveAsync)).ConfigureAwait(false);
        return [.. urls.Select(Rename).Distinct().Order(StringComparer.Ordinal)];

        string Rename(string url) => ClientEndpoint.Parse(url).Place is IPEndPoint place
            && names.OrderBy(each => each.Addresses.Length).FirstOrDefault(each => each.Addresses.Contains(place.Address)
                || (each.Addresses.Contains(s_ofOwnName) && IsLocal(place.Address))).Name is { } name
            ? $"https://{name}:{place.Port}" : url;
    }

    private static bool IsLocal(IPAddress address)
    {
        try
        {
            // Connecting a UDP socket only looks up the route, and sends nothing. The address belongs to this host if the system
            // chooses it as the source address too.
            using var socket = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(address, 9);
            return !IPAddress.IsLoopback(address) && address.Equals((socket.LocalEndPoint as IPEndPoint)?.Address);
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private async Task<(string Name, IPAddress[] Addresses)> TryResolveAsync(string name)
    {
        try
        {
            return (name, await Resolve(name).ConfigureAwait(false));
        }
        catch (SocketException)
        {
            return (name, []);
        }
    }
}
