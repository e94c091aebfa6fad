using System.Net.Security;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>A member's IP address and its network namespace. The namespace is null for the machine's own network.</summary>
public sealed record Host(string Address, string? NetworkNamespace)
{
    private static int s_last = Environment.ProcessId;

    /// <summary>The URL scheme: "http", or "https" for a member with certificates.</summary>
    public string Scheme { get; init; } = "http";

    /// <summary>The TLS settings with which a <see cref="Connection"/> reaches this host.</summary>
    public SslClientAuthenticationOptions? ClientTls { get; init; }

    /// <summary>
    /// If set, the member talks to its peers over a Unix socket in the working directory instead of TCP. The value is the host
    /// part of the peer URL.
    /// </summary>
    public string? PeerSocket { get; init; }

    /// <summary>The URL scheme for a Unix socket: "unix", or "unixs" with TLS.</summary>
    public string SocketScheme { get; init; } = "unix";

    public string PeerUrl => PeerSocket is null ? $"{Scheme}://{Address}:2380"
        : $"{SocketScheme}://{PeerSocket}:2380";

    public string ClientUrl => $"{Scheme}://{Address}:2379";

    /// <summary>A loopback address that no other test uses, so that etcd's standard ports are free on it.</summary>
    public static Host Loopback()
    {
        while (true)
        {
            int number = Interlocked.Increment(ref s_last) & 0xffff;
            int last = number % 253;
            var host = new Host($"127.{100 + (Environment.ProcessId % 100)}.{number / 253 % 255}.{1 + last}", null);
            if (IsFree(host.Address, 2379) && IsFree(host.Address, 2380))
            {
                return host;
            }
        }
    }

    public static Host[] Loopbacks(int count) => [.. Enumerable.Range(0, count).Select(_ => Loopback())];

    private static bool IsFree(string address, int port)
    {
        using var listener = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Parse(address), port);
        try
        {
            listener.Start();
            return true;
        }
        catch (System.Net.Sockets.SocketException)
        {
            return false;
        }
    }
}
