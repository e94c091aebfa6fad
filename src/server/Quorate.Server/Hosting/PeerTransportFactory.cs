using System.Net;
using System.Net.Sockets;
using Quorate.Http.Listening;
using Quorate.Http.Tls;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Logging;
using Quorate.Server.Peers;
using Quorate.Server.Security;
using Quorate.Transport.Tls;

namespace Quorate.Server.Hosting;

/// <summary>Creates the transport for connections to other members.</summary>
internal static class PeerTransportFactory
{
    public static PeerTransport Create(TlsFiles tls, EtcdOptions options, EtcdLog log)
    {
        var refusals = new RefusedServers(log);
        var handler = new SocketsHttpHandler
        {
            ConnectTimeout = TimeSpan.FromSeconds(1) + TimeSpan.FromMilliseconds(options.Member.ElectionTimeout.Value),
            PooledConnectionIdleTimeout = TimeSpan.FromSeconds(4),
            MaxConnectionsPerServer = 1024,
            UseCookies = false,

            // Ignore proxies from the environment: members must connect directly.
            UseProxy = false,
        };
        TimeSpan writeTimeout = options.Member.RaftWriteTimeout.Value.AtLeast(MemberFlags.MinRaftTimeout);
        IPAddress? local = options.LocalAddress;
        TlsClient client = tls.CreateClient(refusals.LogRejected, refusals.LogRefused);
        handler.ConnectCallback = async (context, cancellation) =>
        {
            Stream connection = await ConnectAsync(local, context, writeTimeout, cancellation).ConfigureAwait(false);
            return context.InitialRequestMessage.RequestUri!.Scheme == Uri.UriSchemeHttps
                ? await client.ConnectAsync(connection, context.DnsEndPoint.Host, cancellation).ConfigureAwait(false)
                : connection;
        };
        return new PeerTransport(handler, TimeProvider.System)
        {
            ReadTimeout = options.Member.RaftReadTimeout.Value.AtLeast(MemberFlags.MinRaftTimeout),
            Sockets = { Tls = client },
        };
    }

    /// <param name="local">The source address; null lets the system choose.</param>
    /// <param name="writeTimeout">How long sent data may stay unacknowledged before the connection is closed.</param>
    private static async ValueTask<Stream> ConnectAsync(
        IPAddress? local, SocketsHttpConnectionContext context, TimeSpan writeTimeout, CancellationToken cancellation)
    {
        Socket socket = local is null
            ? new(SocketType.Stream, ProtocolType.Tcp)
            : new(local.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        socket.NoDelay = true;
        try
        {
            BoundSockets.LimitSilence(socket, writeTimeout);
            if (local is not null)
            {
                socket.Bind(new IPEndPoint(local, 0));
            }

            return await BlockingSocketStream
                .ConnectAsync(socket, context.DnsEndPoint, context.InitialRequestMessage, cancellation).ConfigureAwait(false);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
