namespace Quorate.Http.Http2;

/// <summary>The client violated the protocol in a way that ends the connection.</summary>
internal sealed class Http2Exception(Http2Error error, string message) : IOException(message)
{
    public Http2Error Error => error;
}
