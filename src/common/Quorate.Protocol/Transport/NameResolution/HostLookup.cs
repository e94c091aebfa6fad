using System.Net;
using System.Net.Sockets;

namespace Quorate.Protocol.Transport.NameResolution;

/// <summary>Finds the addresses of a host with the system's resolver. Nothing is cached.</summary>
/// <remarks>
/// The resolver blocks its thread and cannot be cancelled. So each lookup has a thread of its own, because a silent name server
/// would otherwise starve the thread pool, and all callers share the lookup that is in flight for a name.
/// </remarks>
internal static class HostLookup
{
    private static readonly Dictionary<string, Task<IPAddress[]>> s_forward = [];
    private static readonly Dictionary<string, Task<IPHostEntry>> s_reverse = [];

    /// <summary>Returns at least one address, in the order that the system prefers (RFC 6724).</summary>
    /// <param name="host">A name, or an IP address, which stands for itself.</param>
    /// <exception cref="SocketException">The name has no address, or no name server responds.</exception>
    public static Task<IPAddress[]> FindAsync(string host, CancellationToken cancellation) =>
        IPAddress.TryParse(host, out IPAddress? literal) ? Task.FromResult<IPAddress[]>([literal])
            : ShareAsync(s_forward, host, Find).WaitAsync(cancellation);

    /// <summary>Returns the first name of an IP address. <see cref="ReverseLookup"/> finds the others.</summary>
    /// <exception cref="SocketException">The address has no name, or no name server responds.</exception>
    public static Task<IPHostEntry> FindNameAsync(string address, CancellationToken cancellation) =>
        ShareAsync(s_reverse, address, Dns.GetHostEntry).WaitAsync(cancellation);

    /// <summary>
    /// Returns the first IPv4 address, or the first address if there is none. Go chooses in the same way where only one address
    /// of a name can be used, as for a listener.
    /// </summary>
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
            // .NET throws this for a text that cannot be a host name, such as one that is too long.
            throw new SocketException((int)SocketError.HostNotFound);
        }
    }

    private static Task<T> ShareAsync<T>(Dictionary<string, Task<T>> inFlight, string key, Func<string, T> lookUp)
    {
        lock (inFlight)
        {
            return inFlight[key] = inFlight.GetValueOrDefault(key) ?? Start();
        }

        Task<T> Start()
        {
            try
            {
                return Task.Factory.StartNew(Run, CancellationToken.None,
                    TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously, TaskScheduler.Default);
            }
            catch (TaskSchedulerException)
            {
                // The system refuses to start another thread, so fall back to the thread pool.
                return Task.Run(Run);
            }
        }

        T Run()
        {
            try
            {
                return lookUp(key);
            }
            finally
            {
                lock (inFlight)
                {
                    inFlight.Remove(key);
                }
            }
        }
    }
}
