using System.Net;
using System.Net.Sockets;

namespace Quorate.Transport.NameResolution;

/// <summary>Finds the addresses of a host with the system's resolver. Nothing is cached.</summary>
/// <remarks>
/// The resolver blocks its thread and cannot be cancelled. So each lookup has a thread of its own, because a silent name server
/// would otherwise starve the thread pool, and all callers share the lookup that is in flight for a name.
/// </remarks>
internal static class HostLookup
{
    private static readonly Dictionary<string, Task<IPAddress[]>> s_inFlight = [];

    /// <summary>Returns at least one address, in the order that the system prefers (RFC 6724).</summary>
    /// <param name="host">A name, or an IP address, which stands for itself.</param>
    /// <exception cref="SocketException">The name has no address, or no name server responds.</exception>
    public static Task<IPAddress[]> FindAsync(string host, CancellationToken cancellation)
    {
        if (IPAddress.TryParse(host, out IPAddress? literal))
        {
            return Task.FromResult<IPAddress[]>([literal]);
        }

        lock (s_inFlight)
        {
            if (!s_inFlight.TryGetValue(host, out Task<IPAddress[]>? lookup))
            {
                s_inFlight[host] = lookup = Task.Factory.StartNew(() => Find(host), CancellationToken.None,
                    TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously, TaskScheduler.Default);
            }

            return lookup.WaitAsync(cancellation);
        }
    }

    /// <summary>Where only one address of a name can be used, as for a listener, Go takes the first IPv4 address.</summary>
    public static IPAddress PreferIPv4(IPAddress[] addresses) =>
        Array.Find(addresses, address => address.AddressFamily == AddressFamily.InterNetwork) ?? addresses[0];

    private static IPAddress[] Find(string host)
    {
        try
        {
            return Dns.GetHostAddresses(host) is { Length: > 0 } addresses ? [.. addresses.Distinct()]
                : throw new SocketException((int)SocketError.HostNotFound);
        }
        catch (ArgumentException)
        {
            // The text is too long for a name.
            throw new SocketException((int)SocketError.HostNotFound);
        }
        finally
        {
            lock (s_inFlight)
            {
                s_inFlight.Remove(host);
            }
        }
    }
}
