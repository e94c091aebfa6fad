using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Diagnostics.Logging;
using Quorate.Http.Rpc;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Endpoints;

/// <summary>
/// Checks a client's HTTP request, other than gRPC, before it is handled: its Host header, and its origin (CORS). The first
/// check that fails decides the response (spec 03 §8.6).
/// </summary>
internal static class HttpAccessCheck
{
    /// <summary>
    /// Returns true if the request may be handled, and false if it was refused or is a CORS preflight, which needs nothing more.
    /// It also rewrites the old path prefix /v3beta/ to /v3/.
    /// </summary>
    public static async ValueTask<bool> PassAsync(HttpContext context, ServiceContext services)
    {
        string path = context.Request.Path.Value ?? "/";
        if (path.StartsWith("/v3beta/", StringComparison.Ordinal))
        {
            path = "/v3/" + path["/v3beta/".Length..];
            context.Request.Path = path;
        }

        bool isTls = context.Features.Get<ITlsConnectionFeature>() is not null;
        string host = context.Request.RawHost().Host.Trim('[', ']');
        if (!isTls && !services.Options.HostWhitelist.Contains("*") && !services.Options.HostWhitelist.Contains(host))
        {
            services.Log(LogLevel.Warn, "rejecting HTTP request to prevent DNS rebinding attacks",
                ("host", context.Request.RawHost().Value));
            await MisdirectedAsync(context, host);
            return false;
        }

        string origin = BrowserOrigin.Of(context.Request);
        bool isOfMember = origin.Length > 0
            && BrowserOrigin.IsListed(origin, services.Member.Cluster.Sorted.SelectMany(member => member.ClientUrls));
        bool isConsole = isOfMember || (origin.Length > 0 && IsOwnPage(origin, context.Request, services));
        IReadOnlyList<string> origins = services.Options.CorsOrigins;

        // A browser presents its client certificate for pages of every origin, so allowing all origins (--cors=*) must not cover
        // a page's request that carries a certificate.
        bool isOpen = origins.Contains("*") && (origin.Length == 0 || context.Connection.ClientCertificate is null);

        // The members' own URLs are allowed too, because the console of one member may call the others.
        bool isListed = isOfMember || (!isOpen && origin.Length > 0 && BrowserOrigin.IsListed(origin, origins));
        if (!isOpen && origin.Length > 0 && !isListed && !isConsole)
        {
            // Refuse the request itself, because withholding the CORS headers is not enough: browsers send a simple POST or open
            // a WebSocket without a CORS preflight.
            string remedy = BrowserOrigin.WithPort(origin) is { } listed
                ? $"to allow them, add --cors={listed} to the member's settings, or extend the list in its flag or key cors"
                : "only --cors='*' allows them, along with all other pages, and never with a client certificate";
            services.Log(LogLevel.Warn, "rejecting a browser's request from another origin",
                ("origin", origin), ("path", path), ("remedy", remedy));
            await HttpEndpoints.TextAsync(context, StatusCodes.Status403Forbidden,
                $"requests of pages from {origin} are not allowed here; {remedy}\n");
            return false;
        }

        if (isOpen || isListed)
        {
            context.Response.Headers.AccessControlAllowMethods = "POST, GET, OPTIONS, PUT, DELETE";
            context.Response.Headers.AccessControlAllowOrigin = isOpen ? "*" : origin;
            context.Response.Headers.AccessControlAllowHeaders = "accept, content-type, authorization";
        }

        return context.Request.Method != "OPTIONS";
    }

    /// <summary>
    /// Whether the page was served by this member, under a name that is safe from DNS rebinding. The console's own files need no
    /// such name. Browsers send an Origin header for its scripts, which must load in order to show why the calls are refused.
    /// </summary>
    private static bool IsOwnPage(string origin, HttpRequest request, ServiceContext services)
    {
        IEnumerable<string> knownHosts = services.Member.Cluster.Sorted
            .SelectMany(member => member.ClientUrls.Concat(member.PeerUrls)).Concat(services.Options.CorsOrigins)
            .Select(BrowserOrigin.HostOf).OfType<string>().Concat(services.Options.HostWhitelist);
        return BrowserOrigin.IsOwn(origin, request)
            && (request.Path.StartsWithSegments("/console", StringComparison.Ordinal)
                || !BrowserOrigin.MayBeRebound(origin, request, knownHosts));
    }

    private static Task MisdirectedAsync(HttpContext context, string host) =>
        HttpEndpoints.TextAsync(context, StatusCodes.Status421MisdirectedRequest, $"""

        etcd received your request, but the Host header was unrecognized.

        To fix this, choose one of the following options:
        - Enable TLS, then any HTTPS request will be allowed.
        - Add the hostname you want to use to the whitelist in settings.
          - e.g. etcd --host-whitelist "{host}"

        This requirement has been added to help prevent "DNS Rebinding" attacks (CVE-2018-5702).


        """);
}
