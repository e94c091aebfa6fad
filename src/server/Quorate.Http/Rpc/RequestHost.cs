using Microsoft.AspNetCore.Http;

namespace Quorate.Http.Rpc;

/// <summary>Reads the host of a request.</summary>
internal static class RequestHost
{
    /// <summary>
    /// Returns the Host header as it was sent. <c>HttpRequest.Host</c> decodes Punycode and throws if that is malformed, so any
    /// client could cause a failure that is reported as the member's own.
    /// </summary>
    public static HostString RawHost(this HttpRequest request) => new(request.Headers.Host.ToString());
}
