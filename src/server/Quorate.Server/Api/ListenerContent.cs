using System.ComponentModel;

namespace Quorate.Server.Api;

/// <summary>
/// Which protocols a client listener serves: gRPC, plain HTTP (the JSON gateway, health and metrics), or both (spec 06 §9.3).
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum ListenerContent
{
    GrpcAndHttp,
    Grpc,
    Http,
}
