using System.Net;
using System.Net.Sockets;
using Quorate.Diagnostics.Logging;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.NameResolution;

namespace Quorate.Diagnostics.Urls;

/// <summary>
/// Replaces host names in URLs by addresses. If a name has no address, the look-up is repeated every second, until 30 s after
/// this object was created: the names of containers are often published only while their processes start (spec 06 §7.3, rule 20).
/// </summary>
/// <param name="lookup">Returns the addresses of a name.</param>
internal sealed class HostNames(EtcdLog log, TimeProvider time, Func<string, CancellationToken, Task<IPAddress[]>> lookup)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(30);

    private readonly long _begin = time.GetTimestamp();

    /// <summary>Uses the system's resolver.</summary>
    public HostNames(EtcdLog log)
        : this(log, TimeProvider.System, HostLookup.FindAsync)
    {
    }

    /// <summary>
    /// Returns the URL with an IP address as its host, IPv4 if possible. URLs with "localhost" or a Unix socket stay as they are.
    /// Throws an <see cref="IOException"/> with etcd's message if the name still has no address at the time limit.
    /// </summary>
    public async Task<string> ResolveAsync(string text, CancellationToken cancellation)
    {
        EtcdUrl url = EtcdUrl.Parse(text);
        if (url.IsUnix || url.Host == "localhost")
        {
            return text;
        }

        while (true)
        {
            try
            {
                IPAddress[] addresses = await lookup(url.Host, cancellation).ConfigureAwait(false);
                var resolved = new IPEndPoint(HostLookup.PreferIPv4(addresses), url.Port);
                log.Info("resolved URL Host", ("url", text), ("host", url.Address), ("resolved-addr", resolved));
                return $"{url.Scheme}://{resolved}";
            }
            catch (SocketException error)
            {
                bool isLast = time.GetElapsedTime(_begin) >= s_timeout;
                log.Warn(isLast ? "failed to resolve URL Host; returning" : "failed to resolve URL Host",
                    ("url", text), ("host", url.Address), ("retry-interval", s_interval), ("error", error.Message));
                if (isLast)
                {
                    throw new IOException($"failed to resolve \"{text}\" ({error.Message})", error);
                }

                await Task.Delay(s_interval, time, cancellation).ConfigureAwait(false);
            }
        }
    }
}
