using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;
using Quorate.Http.Rpc;
using Quorate.Protocol.Transport;

namespace Quorate.Server.Api.Endpoints;

/// <summary>Determines the website whose page made a browser send a request (RFC 6454; Fetch standard).</summary>
internal static class BrowserOrigin
{
    /// <summary>
    /// Returns the origin of the page that caused the request, or "null" if the page hides it. It is empty if the request has no
    /// Origin header and is not marked as a load by another origin's page, as when the client is no browser or the user has
    /// followed a link.
    /// </summary>
    public static string Of(HttpRequest request)
    {
        if (request.Headers.Origin.ToString() is { Length: > 0 } origin)
        {
            return origin;
        }

        // No Origin header does not prove that no page is involved: browsers omit it when a page loads an image or a script from
        // another site. The Sec-Fetch headers reveal those requests.
        bool isForeign = request.Headers["Sec-Fetch-Site"].ToString() is "cross-site" or "same-site"
            && request.Headers["Sec-Fetch-Mode"] != "navigate";
        if (!isForeign)
        {
            return "";
        }

        return Parse(request.Headers.Referer.ToString())?.GetLeftPart(UriPartial.Authority) ?? "null";
    }

    /// <summary>
    /// Whether a browser has sent the request, even one without an Origin header. A page may be able to change the User-Agent
    /// header, but it cannot remove Accept-Language, and it can do neither in a WebSocket handshake.
    /// </summary>
    public static bool IsBrowser(HttpRequest request) => request.Headers.ContainsKey(HeaderNames.AcceptLanguage)
        || request.Headers.UserAgent.ToString().StartsWith("Mozilla/", StringComparison.Ordinal);

    /// <summary>
    /// Returns an origin in the form that --cors takes, which has a port even where browsers omit it. Returns null if the origin
    /// has no such form, like that of a local file.
    /// </summary>
    public static string? WithPort(string origin) =>
        Parse(origin) is { Scheme: "http" or "https" } page ? $"{page.Scheme}://{page.Host}:{page.Port}" : null;

    public static bool IsListed(string origin, IEnumerable<string> urls) =>
        WithPort(origin) is { } wanted && urls.Any(url => WithPort(url) == wanted);

    /// <summary>
    /// Whether the page comes from the place to which it sends the request. That may be a reverse proxy, which can end TLS and
    /// change the Host header. The browser's Sec-Fetch-Site header is not enough to see through that, because WebSocket
    /// handshakes and plain HTTP may lack it.
    /// </summary>
    public static bool IsOwn(string origin, HttpRequest request)
    {
        if (request.Headers["Sec-Fetch-Site"] == "same-origin" || IsOfWebSocketLibrary(origin, request))
        {
            return true;
        }

        // A page of another origin cannot set X-Forwarded-Host, because the response to its preflight does not allow that header.
        string[] hosts = [request.Headers.Host.ToString(), request.Headers["X-Forwarded-Host"].ToString()];

        // A proxy may drop the port. But a page at another port of that host must not use the visitor's certificate.
        bool mayLackPort = !request.IsHttps
            || (request.HttpContext.WebSockets.IsWebSocketRequest && request.HttpContext.Connection.ClientCertificate is null);
        return Parse(origin) is { } page && (page.Scheme == "https" || page.Scheme == request.Scheme)
            && (hosts.Any(host => IsListed(origin, [$"{page.Scheme}://{host}"]))
                || (mayLackPort && page.Scheme == "https" && hosts.Contains(page.Host)));
    }

    /// <summary>
    /// Whether a page that seems to be this server's own may belong to a stranger, who has pointed the name of a website at this
    /// server (DNS rebinding). TLS rules that out, and so does a host that no stranger controls.
    /// </summary>
    /// <param name="knownHosts">The host names that the operator has given.</param>
    public static bool MayBeRebound(string origin, HttpRequest request, IEnumerable<string> knownHosts)
    {
        if (request.IsHttps || ClientEndpoint.IsHttps(origin) || IsOfWebSocketLibrary(origin, request))
        {
            return false;
        }

        // Browsers resolve the names below localhost to loopback themselves (RFC 6761 §6.3).
        string host = HostOf(origin) ?? request.RawHost().Host;
        return !IPAddress.TryParse(host, out _) && !$".{host}".EndsWith(".localhost", StringComparison.Ordinal)
            && !knownHosts.Contains(host, StringComparer.OrdinalIgnoreCase);
    }

    public static string? HostOf(string url) => Parse(url)?.Host;

    /// <summary>
    /// Whether no page is involved, and a WebSocket library has derived the origin from the URL that it calls. Libraries differ
    /// in the scheme and the port that they put there.
    /// </summary>
    private static bool IsOfWebSocketLibrary(string origin, HttpRequest request) =>
        request.HttpContext.WebSockets.IsWebSocketRequest && !IsBrowser(request)
        && string.Equals(HostOf(origin), request.RawHost().Host, StringComparison.OrdinalIgnoreCase);

    private static Uri? Parse(string url) => Uri.TryCreate(url, UriKind.Absolute, out Uri? parsed) ? parsed : null;
}
