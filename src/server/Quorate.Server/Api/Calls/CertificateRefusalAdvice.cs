using System.Net;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Auth;
using Quorate.Diagnostics.Logging;
using Quorate.Http.Callers;
using Quorate.Http.Tls;
using Quorate.Protocol;
using Quorate.Protocol.Transport.Tls;
using Quorate.Replication.Applying;
using Quorate.Server.Recording;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// Explains why a call with a certificate was denied. Clients compare the text of the error, so the explanation goes into the
/// log, and into a field of its own in JSON.
/// </summary>
internal sealed class CertificateRefusalAdvice(Member member, CertificateLogin login)
{
    private const string NotExternal = "only the certificates of external CAs log in by a URI or in JSON; name the CA in "
        + "--external-ca-file or with `etcdctl cluster secret trust`, or use a password";

    /// <summary>The most keys of a transaction that one line lists.</summary>
    private const int MaxKeys = 8;

    // A program that retries one key must not hide its other keys, and one that tries countless keys must not fill the log.
    private readonly RejectionLogLimiter _ofKeys = new(member.Options.Time, linesPerMinute: 1);
    private readonly RejectionLogLimiter _ofCaller = new(member.Options.Time, linesPerMinute: 30);

    /// <summary>Says why the name in a JSON request's certificate has not logged it in; null if that is not its fault.</summary>
    public string? Explain(HttpContext http, Status status)
    {
        if (status.Detail != EtcdErrors.UserNameEmpty.Message || VerifiedCaller.Of(http.Features) is not { } caller
            || CertifiedName.Of(caller.ClientCertificate!).Text is not { Length: > 0 } name)
        {
            return null;
        }

        if (CertificateLogin.FindTraceOfRelay(http) is { } trace)
        {
            return $"a request {trace} does not log in by certificate; use a password";
        }

        if (member.Auth.View.AdministrativeRoleOf(name) is { } role)
        {
            return $"a user with the role {role} does not log in to the JSON gateway by certificate; use a password, or gRPC";
        }

        if (caller.Standing.FollowsEtcd)
        {
            return NotExternal;
        }

        return login.LacksUser(caller.Standing) ? $"there is no user {name}; add one, or use a password" : null;
    }

    /// <summary>Logs the name in a call's certificate and the request's keys, if the call had no token and was denied.</summary>
    public void LogIfDenied(ServerCallContext call, object? request, string error)
    {
        bool isDenial = EtcdErrors.KindOf(error) is EtcdErrorKind.PermissionDenied or EtcdErrorKind.UserNameEmpty
            || error == ExternalCallerRefusal.Text;
        if (!isDenial || CallMetadata.TokenOf(call) is not null
            || CallMetadata.VerifiedCallerOf(call) is not { ClientCertificate: { } certificate, Standing: var standing })
        {
            return;
        }

        string name = CertifiedName.Of(certificate).Text;
        if (!standing.FollowsEtcd && name.Length > 0)
        {
            Log(call, request, "denied a call with a certificate", name, ("error", error));
        }
        else if (standing.FollowsEtcd && WouldLogInAsExternal(call, standing, name))
        {
            Log(call, request, "a certificate has not logged in as its user", name, ("remedy", NotExternal));
        }
    }

    private bool WouldLogInAsExternal(ServerCallContext call, CallerStanding standing, string name)
    {
        if (!member.Auth.View.Users.ContainsKey(name))
        {
            return false;
        }

        if (call is GatewayCallContext)
        {
            return CertificateLogin.FindTraceOfRelay(CallMetadata.HttpOf(call)) is null
                && member.Auth.View.AdministrativeRoleOf(name) is null;
        }

        return name != standing.Name.Text && !CertificateLogin.IsRelayed(call);
    }

    private void Log(ServerCallContext call, object? request, string message, string name, (string Key, object? Value) detail)
    {
        IPEndPoint? source = (call as ClientCall)?.Caller.EndPoint;
        string keys = string.Join(", ", AccessedKeyExtractor.Of(request, result: null).Take(MaxKeys)
            .Select(access => access.Truncate())
            .Select(access => ProtobufLogText.Of(new RangeRequest { Key = access.Key, RangeEnd = access.End }).TrimEnd())
            .Distinct());
        if (_ofKeys.IsRepeated(source?.Address, $"{name} {keys.GetHashCode(StringComparison.Ordinal)}", message)
            || _ofCaller.IsRepeated(source?.Address, name, message))
        {
            return;
        }

        (string, object?)[] fields = [("name", name), ("remote-addr", $"{source}"), ("method", call.Method), detail];
        member.Options.Log?.Invoke(LogLevel.Warn, message, keys.Length == 0 ? fields : [.. fields, ("keys", keys)]);
    }
}
