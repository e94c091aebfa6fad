using System.Collections.Concurrent;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;
using Quorate.Server.Replication;

namespace Quorate.Server.Browser;

/// <summary>
/// Serves the console: pages, scripts and styles from the executable. What the pages show and do, they get from the public API
/// with the rights of whoever is logged in.
/// </summary>
internal sealed class ConsolePages(IMember member, ConsoleMode mode)
{
    private const string Root = "/console/";

    private readonly ConcurrentDictionary<string, ConsoleFile?> _files = new(StringComparer.Ordinal);

    /// <summary>Handles a request if its path belongs to the console; otherwise returns false.</summary>
    public async Task<bool> TryHandleAsync(HttpContext context, string path)
    {
        if (path == "/console")
        {
            context.Response.StatusCode = StatusCodes.Status307TemporaryRedirect;
            context.Response.Headers.Location = Root;
            return true;
        }

        if (!path.StartsWith(Root, StringComparison.Ordinal) || Find(path[Root.Length..]) is not { } file)
        {
            return false;
        }

        IHeaderDictionary headers = context.Response.Headers;
        headers.ETag = file.Tag;
        headers.CacheControl = "no-cache";
        headers.Vary = "Accept-Encoding";
        headers.XContentTypeOptions = "nosniff";
        headers["Referrer-Policy"] = "no-referrer";
        headers.ContentSecurityPolicy = Policy(context.Request);
        if (!HttpMethods.IsGet(context.Request.Method) && !HttpMethods.IsHead(context.Request.Method))
        {
            headers.Allow = "GET, HEAD";
            context.Response.StatusCode = StatusCodes.Status405MethodNotAllowed;
            return true;
        }

        if (context.Request.GetTypedHeaders().IfNoneMatch.Any(tag => tag.Tag == file.Tag || tag == EntityTagHeaderValue.Any))
        {
            context.Response.StatusCode = StatusCodes.Status304NotModified;
            return true;
        }

        bool isPacked = context.Request.Headers.AcceptEncoding.ToString().Contains("gzip", StringComparison.OrdinalIgnoreCase);
        byte[] body = isPacked ? file.Packed : file.Plain;
        if (isPacked)
        {
            headers.ContentEncoding = "gzip";
        }

        context.Response.ContentType = file.ContentType;
        context.Response.ContentLength = body.Length;
        if (HttpMethods.IsGet(context.Request.Method))
        {
            await context.Response.Body.WriteAsync(body, context.RequestAborted).ConfigureAwait(false);
        }

        return true;
    }

    private ConsoleFile? Find(string path)
    {
        path = path.Length == 0 ? "index.html" : path;
        if (_files.TryGetValue(path, out ConsoleFile? known))
        {
            return known;
        }

        // Paths that do not exist are not kept: anybody may ask for any number of them.
        ConsoleFile? file = ConsoleFile.Read(path, path == "index.html" && mode == ConsoleMode.ReadOnly
            ? static page => page.Replace("content=\"full\"", "content=\"read-only\"", StringComparison.Ordinal)
            : null);
        return file is null ? null : _files.GetOrAdd(path, file);
    }

    /// <summary>
    /// Only files from here run, and connections go to this member and to the others of the cluster alone (CSP level 3).
    /// </summary>
    private string Policy(HttpRequest request)
    {
        IEnumerable<string> members = member.Cluster.Sorted.SelectMany(each => each.ClientUrls).Select(OriginOf).OfType<string>();
        string host = request.Host.Value ?? "", socket = request.IsHttps ? "wss" : "ws";
        string own = host.All(each => char.IsAsciiLetterOrDigit(each) || ".:-[]".Contains(each, StringComparison.Ordinal))
            ? $" {socket}://{host}" : "";
        return "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; frame-src 'self'; "
            + "frame-ancestors 'self'; base-uri 'none'; form-action 'none'; "
            + $"connect-src 'self'{own} {string.Join(' ', members.Distinct())}";
    }

    /// <summary>Scheme, host and port of a URL over HTTP; null for others.</summary>
    private static string? OriginOf(string url) =>
        Uri.TryCreate(url, UriKind.Absolute, out Uri? parsed) && parsed.Scheme is "http" or "https"
            ? parsed.GetComponents(UriComponents.SchemeAndServer, UriFormat.UriEscaped) : null;
}
