namespace Quorate.Http.Listening;

/// <summary>The protocol of a connection on a shared port.</summary>
internal enum PortProtocol
{
    Http1,
    Http2,
    Tls,
}
