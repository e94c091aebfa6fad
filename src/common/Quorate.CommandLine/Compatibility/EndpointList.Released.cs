using Quorate.Transport;

namespace Quorate.CommandLine;

public static partial class EndpointList
{
    /// <summary>Returns the path in a unix: or unixs: endpoint.</summary>
    public static string SocketPath(string endpoint) => ClientEndpoint.Parse(endpoint).Host;
}
