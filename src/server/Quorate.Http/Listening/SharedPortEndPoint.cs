using System.Net;

namespace Quorate.Http.Listening;

/// <summary>The endpoint of one of several servers that share a port.</summary>
/// <param name="sides">All protocols that have a server at the address. Connections with another protocol are closed.</param>
internal sealed class SharedPortEndPoint(EndPoint address, PortProtocol side, IReadOnlyList<PortProtocol> sides) : EndPoint
{
    public EndPoint Address => address;

    public PortProtocol Side => side;

    public IReadOnlyList<PortProtocol> Sides => sides;

    public override string ToString() => address.ToString() ?? "";
}
