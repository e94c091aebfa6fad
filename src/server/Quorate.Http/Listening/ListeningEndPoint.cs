using System.Net;

namespace Quorate.Http.Listening;

/// <summary>The address to which a listening socket is bound, so that it can accept a connection without an address.</summary>
/// <remarks>
/// On an IPv6 socket, macOS returns an empty address for a connection that was reset while it waited to be accepted. .NET lets
/// the endpoint that was passed to <c>Bind</c> decode that address. A plain <see cref="IPEndPoint"/> throws, on a thread where
/// nothing can catch it (dotnet/runtime #121848). With this one, the connection fails at its first use, as it does on Linux.
/// </remarks>
internal sealed class ListeningEndPoint(IPAddress address, int port) : IPEndPoint(address, port)
{
    public override EndPoint Create(SocketAddress socketAddress) =>
        socketAddress.Size == 0 ? new IPEndPoint(IPAddress.IPv6None, 0) : base.Create(socketAddress);
}
