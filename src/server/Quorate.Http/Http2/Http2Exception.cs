namespace Quorate.Http.Http2;

/// <summary>
/// An error that ends the whole connection: the client has violated the protocol, or exceeded a limit of the server.
/// </summary>
internal sealed class Http2Exception(Http2Error error, string message) : IOException(message)
{
    public Http2Error Error => error;
}
