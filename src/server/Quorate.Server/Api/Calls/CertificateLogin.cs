using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Auth;
using Quorate.Http.Callers;
using Quorate.Protocol;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Server.Api.Calls;

/// <summary>Decides as which user a client certificate logs in a call that has no token.</summary>
internal sealed class CertificateLogin(AuthStore auth, ApiOptions options)
{
    private static readonly string[] s_relayHeaders = ["Origin", "Sec-Fetch-Site", "Forwarded", "Via", "X-Real-IP"];

    /// <summary>X-Forwarded-Proto is no sign of a relay here, because a pod's own sidecar adds it.</summary>
    public static bool IsRelayed(ServerCallContext call) => (CallMetadata.ValueOf(call, "via")
        ?? CallMetadata.ValueOf(call, "forwarded") ?? CallMetadata.ValueOf(call, "x-forwarded-for")) is not null;

    /// <summary>
    /// Returns what shows that a browser or a reverse proxy has sent an HTTP request, as in "a request with the header Via"; null
    /// if nothing does. By default, nginx adds no header, but speaks HTTP/1.0.
    /// </summary>
    public static string? FindTraceOfRelay(HttpContext http)
    {
        if (HttpProtocol.IsHttp10(http.Request.Protocol))
        {
            return "in HTTP/1.0";
        }

        string? header = http.Request.Headers.Keys.FirstOrDefault(each =>
            s_relayHeaders.Contains(each, StringComparer.OrdinalIgnoreCase)
            || each.StartsWith("X-Forwarded-", StringComparison.OrdinalIgnoreCase));
        return header is null ? null : $"with the header {header}";
    }

    /// <summary>Whether a certificate's name counts. As in etcd, --trusted-ca-file alone only admits its callers.</summary>
    public bool Identifies(CallerStanding standing) => options.ClientCertAuth || standing.IsExternal;

    /// <summary>Returns what the call's certificate claims for it; null if there is none, or it does not count.</summary>
    public CallerStanding? ClaimOf(ServerCallContext call)
    {
        if (call is GatewayCallContext)
        {
            return ClaimOf(CallMetadata.HttpOf(call));
        }

        if (CallMetadata.VerifiedCallerOf(call)?.Standing is not { } standing || !Identifies(standing))
        {
            return null;
        }

        // A proxy's URI must not log in all of its clients. A common name counts whatever the headers say, as in etcd.
        return standing.Name.IsUri && IsRelayed(call) ? standing with { Name = CertifiedName.None } : standing;
    }

    /// <summary>
    /// Returns what the certificate of an HTTP request claims for it; null for nothing. Browsers present their certificate for
    /// any page, and reverse proxies for any client, so a request that shows a trace of either claims nothing.
    /// </summary>
    public CallerStanding? ClaimOf(HttpContext http)
    {
        if (VerifiedCaller.Of(http.Features)?.Standing is not { FollowsEtcd: false, Name.Text.Length: > 0 } standing)
        {
            return null;
        }

        return Identifies(standing) && FindTraceOfRelay(http) is null ? standing : null;
    }

    /// <summary>
    /// Returns the user as which the certificate logs a call in. It is null or, like in etcd, empty if the call stays nameless.
    /// A common name counts even if it is no user's, and is then denied everything.
    /// </summary>
    public string? UserOf(ServerCallContext call) => ClaimOf(call) is { } claim ? UserOf(call, claim.Name, auth.View) : null;

    /// <summary>Returns the caller that a claim stands for; null for none.</summary>
    /// <exception cref="EtcdException">The name must be that of a user, and is not.</exception>
    public AuthInfo? Resolve(ServerCallContext call, CallerStanding claim)
    {
        AuthView view = auth.View;
        if (UserOf(call, claim.Name, view) is not { } user)
        {
            return null;
        }

        if (!NeedsKnownUser(claim) || view.Users.ContainsKey(user))
        {
            return view.Identify(user);
        }

        if (user.Length > 0)
        {
            throw EtcdErrors.PermissionDenied;
        }

        return null;
    }

    /// <summary>Whether a certificate counts only for an existing user, so that deleting the user revokes it.</summary>
    public bool NeedsKnownUser(CallerStanding claim) => options.RequiresKnownUser || claim.IsOnlyExternal;

    /// <summary>Whether a claim would be refused because this member knows no such user.</summary>
    public bool LacksUser(CallerStanding claim) => claim.Name.Text.Length > 0 && (claim.Name.IsUri || NeedsKnownUser(claim))
        && !auth.View.Users.ContainsKey(claim.Name.Text);

    private static string? UserOf(ServerCallContext call, CertifiedName name, AuthView view)
    {
        bool isUnknownUri = name.IsUri && !view.Users.ContainsKey(name.Text);
        if (call is GatewayCallContext)
        {
            // A reverse proxy may leave no trace, so it must at least never lend the rights of an administrator.
            bool isAdministrator = view.AdministrativeRoleOf(name.Text) is not null;
            return isUnknownUri || isAdministrator ? null : name.Text;
        }

        // As in etcd, a gRPC caller without a user has the empty name.
        return isUnknownUri ? "" : name.Text;
    }
}
