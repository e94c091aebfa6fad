using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Http.Listening;

/// <summary>
/// Lets several servers share a port, for example for gRPC, HTTP/1.1 and TLS. The first bytes of a connection decide which server
/// gets it (<see cref="ProtocolDetector"/>).
/// </summary>
/// <param name="limit">The limit of concurrent connections, shared by all ports.</param>
/// <param name="givesSockets">True if the HTTP/2 server uses the sockets directly instead of Kestrel's transport.</param>
/// <param name="borrows">True if the listening sockets stay open for a later server.</param>
internal sealed class SharedPortListenerFactory(BoundSockets sockets, SocketConnectionContextFactory connections,
    ConnectionLimit limit, Supervisor supervisor, bool givesSockets, bool borrows = false)
    : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    private readonly ConcurrentDictionary<EndPoint, ConnectionAcceptor> _acceptors = new();

    public bool CanBind(EndPoint endpoint) => endpoint is SharedPortEndPoint;

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        var split = (SharedPortEndPoint)endpoint;
        return new(_acceptors.GetOrAdd(split.Address, address =>
        {
            Socket listener = borrows ? sockets.Borrow(address) : sockets.Detach(address);
            return new ConnectionAcceptor(listener, connections, limit, supervisor, givesSockets, split.Sides)
            {
                OwnsListener = !borrows,
            };
        }).Side(split));
    }
}
