namespace Quorate.Proxy.Api;

/// <summary>
/// Marks the proxy's calls as made for others (RFC 9110 §7.6.3), so that members do not log its clients in as the user that a URI
/// in its certificate names.
/// </summary>
internal sealed class ViaHeaderHandler(HttpMessageHandler inner) : DelegatingHandler(inner)
{
    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        request.Headers.TryAddWithoutValidation("via", "2 grpc-proxy");
        return base.SendAsync(request, cancellationToken);
    }
}
