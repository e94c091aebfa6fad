namespace Quorate.Server.Api;

/// <summary>
/// Which protocols a client listener serves: gRPC, plain HTTP (the JSON gateway, health and metrics), or both (spec 06 §9.3).
/// </summary>
internal enum ListenerContent
{
    GrpcAndHttp,
    Grpc,
    Http,
}
