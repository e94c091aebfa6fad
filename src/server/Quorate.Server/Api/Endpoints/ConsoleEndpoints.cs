using Microsoft.AspNetCore.Http;
using Quorate.Auth;
using Quorate.Auth.Errors;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;
using Quorate.Replication.Running;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;
using Quorate.Server.Browser;
using Quorate.WebConsole;

namespace Quorate.Server.Api.Endpoints;

/// <summary>
/// Serves the web console, and two JSON routes under /quorate/: the member's recent load, and the times at which it reached its
/// revisions.
/// </summary>
internal sealed class ConsoleEndpoints
{
    private readonly ServiceContext _services;
    private readonly ConsolePages _pages;
    private readonly ConsoleBackend _backend;
    private readonly DocumentService _documents;

    private ConsoleEndpoints(ServiceContext services, GrpcDispatcher dispatcher, DocumentService documents)
    {
        _services = services;
        _pages = new ConsolePages(services.Options.Console,
            () => services.Member.Cluster.Sorted.SelectMany(member => member.ClientUrls));
        _backend = new ConsoleBackend(services, dispatcher);
        _documents = documents;
    }

    /// <summary>Creates the routes; returns null if the server was started with --console=false.</summary>
    public static ConsoleEndpoints? Create(ServiceContext services, GrpcDispatcher dispatcher, DocumentService documents) =>
        services.Options.Console == ConsoleMode.Off ? null : new ConsoleEndpoints(services, dispatcher, documents);

    /// <summary>
    /// Handles a request for the console, or for /quorate/load or /quorate/revisions. Returns false for any other path.
    /// </summary>
    public async Task<bool> TryHandleAsync(HttpContext context, string path)
    {
        bool isForBackend = path.StartsWith(ConsoleRoutes.Prefix, StringComparison.Ordinal);
        if (!isForBackend && path is not ("/quorate/revisions" or "/quorate/load"))
        {
            return await _pages.TryHandleAsync(context, path).ConfigureAwait(false);
        }

        if (!_services.Member.Auth.IsEnabled && VerifiedCaller.Of(context.Features) is { Standing.IsOnlyExternal: true })
        {
            await HttpEndpoints.TextAsync(context, StatusCodes.Status403Forbidden, $"{ExternalCallerRefusal.Text}\n")
                .ConfigureAwait(false);
            return true;
        }

        if (isForBackend)
        {
            await _backend.HandleAsync(context, path, await CallerAsync(context).ConfigureAwait(false)).ConfigureAwait(false);
            return true;
        }

        if (!HttpMethods.IsGet(context.Request.Method))
        {
            context.Response.Headers.Allow = "GET";
            await HttpEndpoints.TextAsync(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed\n")
                .ConfigureAwait(false);
            return true;
        }

        AuthInfo? caller = await CallerAsync(context).ConfigureAwait(false);
        if (_services.Member.Auth.IsEnabled && caller is null && !IsCertified(context))
        {
            await HttpEndpoints.TextAsync(context, StatusCodes.Status401Unauthorized, "a user's token is needed\n")
                .ConfigureAwait(false);
            return true;
        }

        context.Response.ContentType = "application/json";
        context.Response.Headers.CacheControl = "no-store";
        ReadOnlyMemory<byte> json = path == "/quorate/load" ? _documents.LoadJson(caller) : _documents.RevisionsJson();
        await context.Response.BodyWriter.WriteAsync(json, context.RequestAborted).ConfigureAwait(false);
        return true;
    }

    /// <summary>
    /// Whether the request's client certificate identifies a user. The routes for load and revisions then need no token.
    /// </summary>
    private bool IsCertified(HttpContext context) =>
        _services.Identity.Certificates.ClaimOf(context) is { } claim && !_services.Identity.Certificates.LacksUser(claim);

    /// <summary>
    /// Returns the user whose token is in the Authorization header; null if there is no valid token, or authentication is off.
    /// </summary>
    private async Task<AuthInfo?> CallerAsync(HttpContext context)
    {
        try
        {
            string token = CallMetadata.WithoutScheme(context.Request.Headers.Authorization.ToString());
            await _services.Member.CatchUpWithLoginAsync(token, context.RequestAborted).ConfigureAwait(false);
            AuthInfo? caller = _services.Member.Auth.IsEnabled ? _services.Member.Auth.Resolve(token) : null;
            _services.Member.Auth.CheckUser(caller);
            return caller;
        }
        catch (Exception refusal) when (refusal is EtcdException or AuthException)
        {
            return null;
        }
    }
}
