using System.ComponentModel;

namespace Quorate.Server.Api;

/// <summary>What a client listener serves (spec 06 §9.3).</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum ListenerContent
{
    GrpcAndHttp,
    Grpc,
    Http,
}
