using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Auth;
using Quorate.Auth.Errors;
using Quorate.Client;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;
using Quorate.Protocol.Transport.Tls;
using Quorate.Server.Api.Calls;
using Quorate.Server.Browser;
using Quorate.WebConsole;

namespace Quorate.Server.Api.Endpoints;

/// <summary>
/// Serves the web console's JSON requests (<see cref="ConsoleRoutes"/>) on a member, with the rights of the caller's token.
/// </summary>
internal sealed class ConsoleBackend(ServiceContext services, GrpcDispatcher dispatcher)
{
    /// <summary>
    /// The maximum number of concurrent requests of each <see cref="CallerPrivilegeLevel"/>: root, other users, and callers
    /// without a login. Further requests get the status 429.
    /// </summary>
    private const int MaxInFlight = 32;

    private readonly ConsoleClientFactory _clients = new(services.MaxReceiveBytes, services.Accounts.Supervisor);
    private readonly int[] _inFlight = new int[3];

    public async Task HandleAsync(HttpContext http, string path, AuthInfo? user)
    {
        if (!HttpMethods.IsPost(http.Request.Method))
        {
            http.Response.Headers.Allow = "POST";
            await HttpEndpoints.TextAsync(http, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed\n");
            return;
        }

        if (!services.Options.EnableGateway)
        {
            await HttpEndpoints.TextAsync(http, StatusCodes.Status404NotFound, "the JSON gateway is off; use etcdctl console\n");
            return;
        }

        CallerPrivilegeLevel group = user switch
        {
            _ when IsRoot(user) => CallerPrivilegeLevel.Root,
            null => CallerPrivilegeLevel.Strangers,
            _ => CallerPrivilegeLevel.Users,
        };
        try
        {
            await (Interlocked.Increment(ref _inFlight[(int)group]) <= MaxInFlight ? RespondAsync(http, path, group)
                : HttpEndpoints.TextAsync(http, StatusCodes.Status429TooManyRequests, "too many requests of consoles\n"));
        }
        finally
        {
            Interlocked.Decrement(ref _inFlight[(int)group]);
        }
    }

    private async Task RespondAsync(HttpContext http, string path, CallerPrivilegeLevel group)
    {
        ConnectionCallMemory charges = services.AccountFinder.ChargesOf(http);
        (IPAddress? address, int port) = (http.Connection.RemoteIpAddress, http.Connection.RemotePort);
        string token = CallMetadata.WithoutScheme(http.Request.Headers.Authorization.ToString());

        // The certificate logs none of these calls in, but those of an external caller must still end with authentication.
        VerifiedCaller? external = VerifiedCaller.Of(http.Features)?.Standing is { IsOnlyExternal: true } standing
            ? new VerifiedCaller(tls: null, standing with { Name = CertifiedName.None }) : null;
        await using EtcdClient client = _clients.Create(http, token, call =>
        {
            (call.Connection.RemoteIpAddress, call.Connection.RemotePort) = (address, port);
            call.Features.Set<ITlsConnectionFeature>(external);
            return AspNetGrpcStream.RunAsync(call, charges, dispatcher.Find);
        });
        http.Response.ContentType = "application/json";

        // Tell nginx not to buffer the response, which would delay the progress reports in it.
        http.Response.Headers["X-Accel-Buffering"] = "no";
        bool isRoot = group == CallerPrivilegeLevel.Root;
        var caller = new ConsoleCaller(client, services.Options.Console == ConsoleMode.ReadOnly, () => Task.FromResult(isRoot))
        {
            Group = group,
            MaxMessageBytes = services.MaxReceiveBytes,
        };
        await ConsoleRoutes.RespondAsync(caller, path, http.Request.Body, http.Response.Body, http.RequestAborted);
    }

    private bool IsRoot(AuthInfo? user)
    {
        try
        {
            services.Member.Auth.CheckAdmin(user);
            return true;
        }
        catch (Exception refusal) when (refusal is EtcdException or AuthException)
        {
            return !services.Member.Auth.IsEnabled;
        }
    }
}
