using Microsoft.AspNetCore.Http;
using Quorate.Http.Rpc;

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

        return Uri.TryCreate(request.Headers.Referer, UriKind.Absolute, out Uri? page)
            ? page.GetLeftPart(UriPartial.Authority)
            : "null";
    }

    /// <summary>
    /// Whether the list contains an origin, as it is or with its scheme's default port added. Browsers omit that port, whereas
    /// the URLs in the list may spell it out.
    /// </summary>
    public static bool IsListed(string origin, IReadOnlyList<string> origins) =>
        origins.Contains(origin)
        || (Uri.TryCreate(origin, UriKind.Absolute, out Uri? uri) && uri.IsDefaultPort
            && origins.Contains($"{origin}:{uri.Port}"));

    /// <summary>
    /// Whether the page comes from this server itself. Behind a reverse proxy the Host header may differ from the origin, so the
    /// browser's Sec-Fetch-Site header is accepted too.
    /// </summary>
    public static bool IsOwn(string origin, HttpRequest request) =>
        request.Headers["Sec-Fetch-Site"] == "same-origin"
        || string.Equals(origin, $"{request.Scheme}://{request.RawHost().Value}", StringComparison.OrdinalIgnoreCase);
}
