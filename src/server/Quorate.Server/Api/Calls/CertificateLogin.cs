using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Server.Api.Calls;

/// <summary>Decides as which user a client certificate logs in a call that has no token.</summary>
internal sealed class CertificateLogin(AuthStore auth, ApiOptions options)
{
    private static readonly string[] s_relayHeaders = ["Origin", "Sec-Fetch-Site", "Forwarded", "Via", "X-Real-IP"];

    /// <summary>
    /// Returns the name that the call's certificate claims for it; null if there is no certificate, or it does not count.
    /// </summary>
    public CertifiedName? ClaimOf(ServerCallContext call)
    {
        if (call is GatewayCallContext)
        {
            return ClaimOf(CallMetadata.HttpOf(call));
        }

        if (!options.ClientCertAuth || CallMetadata.CertificateOf(call) is not { } certificate)
        {
            return null;
        }

        // A proxy's URI must not log in all of its clients. A common name counts whatever the headers say, as in etcd.
        CertifiedName name = CertifiedName.Of(certificate);
        return name.IsUri && IsRelayed(call) ? CertifiedName.None : name;
    }

    /// <summary>
    /// Returns the name that the certificate of an HTTP request claims for it; null for none. Browsers present their certificate
    /// for any page, and reverse proxies for any client, so a request that shows a trace of either claims nothing.
    /// </summary>
    public CertifiedName? ClaimOf(HttpContext http) => NameOf(http) is { } name && FindRelayHeader(http) is null ? name : null;

    /// <summary>
    /// Returns the user as which the certificate logs a call in. It is null or, like in etcd, empty if the call stays nameless.
    /// A common name counts even if it is no user's, and is then denied everything.
    /// </summary>
    public string? UserOf(ServerCallContext call) => ClaimOf(call) is { } name ? UserOf(call, name, auth.View) : null;

    /// <summary>Returns the caller that a claim stands for; null for none.</summary>
    /// <exception cref="EtcdException">The name must be that of a user, and is not.</exception>
    public AuthInfo? Resolve(ServerCallContext call, CertifiedName claim)
    {
        AuthView view = auth.View;
        return UserOf(call, claim, view) switch
        {
            null => null,
            "" when options.RequiresKnownUser => null,
            var user when options.RequiresKnownUser && !view.Users.ContainsKey(user) => throw EtcdErrors.PermissionDenied,
            var user => view.Identify(user),
        };
    }

    /// <summary>Whether a claim would be refused because this member knows no such user.</summary>
    public bool LacksUser(CertifiedName claim) =>
        claim.Text.Length > 0 && (claim.IsUri || options.RequiresKnownUser) && !auth.View.Users.ContainsKey(claim.Text);

    /// <summary>Says why the name in a JSON request's certificate has not logged it in; null if that is not its fault.</summary>
    public string? ExplainRefusal(HttpContext http, Status status)
    {
        if (status.Detail != EtcdErrors.UserNameEmpty.Message || NameOf(http) is not { } name)
        {
            return null;
        }

        return FindRelayHeader(http) switch
        {
            { } header => $"a request with the header {header} does not log in by certificate; use a password",
            _ when auth.View.HasRootRole(name.Text) =>
                "a user with the role root does not log in to the JSON gateway by certificate; use a password, or gRPC",
            _ => LacksUser(name) ? $"there is no user {name.Text}; add one, or use a password" : null,
        };
    }

    /// <summary>
    /// The JSON gateway never logs an administrator in, because a reverse proxy may leave no trace, and its certificate may have
    /// been given the name of one when names had no effect there.
    /// </summary>
    private static string? UserOf(ServerCallContext call, CertifiedName claim, AuthView view)
    {
        bool isJson = call is GatewayCallContext;
        bool isNameless = (claim.IsUri && !view.Users.ContainsKey(claim.Text)) || (isJson && view.HasRootRole(claim.Text));
        string? nameless = isJson ? null : "";
        return isNameless ? nameless : claim.Text;
    }

    /// <summary>X-Forwarded-Proto is no sign of a relay here, because a pod's own sidecar adds it.</summary>
    private static bool IsRelayed(ServerCallContext call) => (CallMetadata.ValueOf(call, "via")
        ?? CallMetadata.ValueOf(call, "forwarded") ?? CallMetadata.ValueOf(call, "x-forwarded-for")) is not null;

    private static string? FindRelayHeader(HttpContext http) => http.Request.Headers.Keys.FirstOrDefault(header =>
        s_relayHeaders.Contains(header, StringComparer.OrdinalIgnoreCase)
        || header.StartsWith("X-Forwarded-", StringComparison.OrdinalIgnoreCase));

    private CertifiedName? NameOf(HttpContext http) => options.ClientCertAuth
        && http.Connection.ClientCertificate is { } certificate && CertifiedName.Of(certificate) is { Text.Length: > 0 } name
            ? name : null;
}
