using System.Net.Http.Headers;
using System.Text;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Auth.Errors;
using Quorate.Http.Callers;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Endpoints;

/// <summary>
/// Finds the user who asks for /metrics, which decides whose names they have. It refuses nobody, and needs no quorum: a scrape
/// with wrong credentials still gets all that alerts need.
/// </summary>
internal sealed class MetricsLogin(ServiceContext services, MemberMetrics metrics)
{
    private readonly MethodCallTelemetry _logins = new(Protocol.Auth.AuthenticateMethod, metrics, services);

    /// <summary>Returns the user of the request's token, password or certificate; null if there is none.</summary>
    /// <param name="takesPasswords">False for a metrics port, which must not become a place to guess passwords.</param>
    public async Task<string?> FindUserAsync(HttpContext http, bool takesPasswords)
    {
        if (!services.Member.Auth.IsEnabled)
        {
            return null;
        }

        // The header may be meant for something between the scraper and the member, and so must not void a certificate.
        return await FindUserOfHeaderAsync(http, takesPasswords).ConfigureAwait(false) ?? FindUserOfCertificate(http);
    }

    /// <summary>Returns null for a reverse proxy or a browser, which presents its certificate for others.</summary>
    private string? FindUserOfCertificate(HttpContext http) =>
        VerifiedCaller.Of(http.Features)?.Standing is { } standing && services.Identity.Certificates.Identifies(standing)
        && CertificateLogin.FindTraceOfRelay(http) is null ? standing.Name.Text : null;

    private async Task<string?> FindUserOfHeaderAsync(HttpContext http, bool takesPasswords)
    {
        string header = http.Request.Headers.Authorization.ToString();
        if (header.Length == 0)
        {
            return null;
        }

        if (ParseBasic(header) is not { } login)
        {
            return services.Member.Auth.UserOfToken(CallMetadata.WithoutScheme(header));
        }

        return takesPasswords && await IsValidAsync(login, http).ConfigureAwait(false) ? login.Name : null;
    }

    /// <summary>Reads a header of HTTP's Basic scheme (RFC 7617); null for any other.</summary>
    private static AuthenticateRequest? ParseBasic(string header)
    {
        byte[] bytes = new byte[header.Length];
        return AuthenticationHeaderValue.TryParse(header, out AuthenticationHeaderValue? parsed)
            && parsed.Scheme.Equals("Basic", StringComparison.OrdinalIgnoreCase)
            && Convert.TryFromBase64String(parsed.Parameter ?? "", bytes, out int length)
            && Encoding.UTF8.GetString(bytes, 0, length).Split(':', 2) is [var name, var password]
            ? new AuthenticateRequest { Name = name, Password = password }
            : null;
    }

    /// <summary>Checks a password. A wrong one is recorded as a failed login, so that the audit log shows every guess.</summary>
    private async Task<bool> IsValidAsync(AuthenticateRequest login, HttpContext http)
    {
        using var call = new GatewayCallContext(http, Protocol.Auth.AuthenticateMethod, services.AccountFinder.ChargesOf(http),
            timeout: null, http.RequestAborted);
        try
        {
            await services.Member.Auth.CheckPasswordAsync(login.Name, login.Password, http.RequestAborted).ConfigureAwait(false);
            return true;
        }
        catch (Exception error) when (error is EtcdException or AuthException)
        {
            call.Request = login;
            _logins.Started(version: null);
            _logins.Ended(call, ((RpcException)ErrorTranslation.Translate(error, call)).Status, span: null);
            return false;
        }
    }
}
