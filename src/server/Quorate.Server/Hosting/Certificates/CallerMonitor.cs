using Quorate.Auth;
using Quorate.Diagnostics.Logging;
using Quorate.Http.Tls;
using Quorate.Replication.Running;

namespace Quorate.Server.Hosting.Certificates;

/// <summary>
/// Watches the callers of a member that has a cluster secret or external CAs. It closes the connections whose CA was retired or
/// withdrawn, and reports callers that are locked out.
/// </summary>
internal sealed class CallerMonitor(Member member, TlsFiles peers, TlsFiles clients, EtcdLog log)
{
    /// <summary>
    /// The most callers that are reported for one reason. It is low because the report that a member sends to its peers has to
    /// fit into an HTTP header.
    /// </summary>
    public const int MaxCallers = 4;

    private bool _wasReady;

    public IReadOnlyList<Concern> Check(DateTimeOffset now)
    {
        // A new cluster enables authentication just after it has become ready, so use the readiness from the previous check.
        bool isServing = _wasReady;
        _wasReady = member.IsReady;
        CloseUntrusted(peers);
        CloseUntrusted(clients);
        if (clients.Callers is not { } callers)
        {
            return [];
        }

        List<Concern> concerns = [.. callers.Lapsed.List().OrderBy(each => $"{each}", StringComparer.Ordinal).Take(MaxCallers)
            .Select(each => new Concern(ConcernKind.CertificateExpiring, 0, $"{each} keeps presenting a certificate that "
                + $"{each.Expiry.Describe(now)}, and is refused. Renew it, and restart that program if it reads it only once"))];
        if (isServing && !member.Auth.IsEnabled && clients.ReadAuthorities()!.HasOnlyExternal)
        {
            concerns.Add(new Concern(ConcernKind.Other, 0, "The callers of external CAs are refused, because authentication is "
                + $"disabled; {ExternalCallerRefusal.Remedy}"));
        }

        return concerns;
    }

    private void CloseUntrusted(TlsFiles port)
    {
        IEnumerable<CallerCertificateRegistry.Caller> closed =
            port.Callers?.CloseUntrusted(port.ReadAuthorities()!, port.AdmitsExternal()) ?? [];
        foreach (CallerCertificateRegistry.Caller caller in closed.Where(each => !each.HoldsSecret && !each.IsDialed))
        {
            log.Warn("closing a connection whose CA has been retired", ("owner", $"{caller}"), ("issuer", caller.Issuer));
        }
    }
}
