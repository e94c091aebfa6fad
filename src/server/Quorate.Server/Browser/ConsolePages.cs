using System.Collections.Concurrent;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;
using Quorate.Http.Rpc;
using Quorate.WebConsole;

namespace Quorate.Server.Browser;

/// <summary>
/// Serves the console: pages, scripts and styles from the executable. What the pages show and do, they get from the public API
/// with the rights of whoever is logged in.
/// </summary>
/// <param name="clientUrls">Returns the client URLs of all members, to which the page connect.html is allowed to connect.</param>
internal sealed class ConsolePages(ConsoleMode mode, Func<IEnumerable<string>> clientUrls)
{
    private const string Root = "/console/";

    /// <summary>The only page that may connect to other members.</summary>
    private const string Connector = Root + "connect.html";

    private readonly ConcurrentDictionary<string, ConsoleAsset?> _files = new(StringComparer.Ordinal);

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
        string host = context.Request.RawHost().Value ?? "";
        string[] origins = path == Connector ? [.. clientUrls().Select(OriginOf).OfType<string>().Distinct()] : [];
        foreach ((string name, string value) in ConsoleAsset.SecurityHeaders(host, context.Request.IsHttps, origins))
        {
            headers[name] = value;
        }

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

    private static string? OriginOf(string url) =>
        Uri.TryCreate(url, UriKind.Absolute, out Uri? parsed) && parsed.Scheme is "http" or "https"
            ? parsed.GetComponents(UriComponents.SchemeAndServer, UriFormat.UriEscaped) : null;

    private ConsoleAsset? Find(string path)
    {
        if (_files.TryGetValue(path, out ConsoleAsset? known))
        {
            return known;
        }

        // Cache only files that exist. Anybody may ask for any number of other paths, which would fill the memory.
        ConsoleAsset? file = ConsoleAsset.Read(path, mode == ConsoleMode.ReadOnly);
        return file is null ? null : _files.GetOrAdd(path, file);
    }
}
