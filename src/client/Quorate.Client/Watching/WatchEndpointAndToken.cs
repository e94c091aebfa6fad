using Grpc.Core;
using Quorate.Client.Connections;

namespace Quorate.Client.Watching;

/// <summary>Where a watch is opened, and with which token.</summary>
/// <param name="Connection">The connection that the endpoint had when it was chosen.</param>
internal sealed record WatchEndpointAndToken(Endpoint Endpoint, MemberConnection Connection, CallOptions Options)
{
    public string Token => Options.Headers?.GetValue("token") ?? "";
}
