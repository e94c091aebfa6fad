namespace Quorate.Http.Listening;

/// <summary>The purpose of a listener (spec 06 §9.3).</summary>
internal enum ListenerKind
{
    Peer,
    Metrics,
    Client,
    ClientGrpc,
    ClientHttp,
}
