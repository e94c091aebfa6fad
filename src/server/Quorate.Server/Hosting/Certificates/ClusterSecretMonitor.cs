using Quorate.Diagnostics.Logging;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Running;
using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Certificates;

/// <summary>
/// Supports the rotation of a member's cluster secret, the file with the CAs of the cluster. It reports the callers that still
/// use a previous CA or an expiring certificate. It also warns if the cluster allows plain HTTP or has authentication disabled.
/// </summary>
internal sealed class ClusterSecretMonitor(Member member, ClusterSecretFlags flags, ReloadingFile<ClusterSecret> file,
    TlsFiles peers, TlsFiles clients, EtcdLog log)
{
    private ClusterSecret? _last;
    private bool _wasReady;

    public IReadOnlyList<Concern> Check(DateTimeOffset now)
    {
        ClusterSecret secret = file.Read();
        if (secret != _last)
        {
            _last = secret;
            log.Info("loaded the cluster secret", ("path", flags.File.Value), ("generation", secret.Generation),
                ("fingerprint", secret.Fingerprint), ("trusts-previous-cas", secret.TrustsPrevious),
                ("external-client-cas", secret.Clients.External.Select(ca => ca.Subject)));
        }

        string[] current = [secret.Peers.Certificate.Subject, secret.Clients.Certificate.Subject];
        IEnumerable<string> previous = secret.TrustsPrevious ? ListCutOff(peers).Concat(ListCutOff(clients)) : [];
        member.Findings.Secret = new SecretReport
        {
            Generation = secret.Generation,
            Fingerprint = secret.Fingerprint,
            TrustsPrevious = secret.TrustsPrevious,
            ExternalChanged = secret.ExternalChanged,
            PreviousCallers = { previous.Order(StringComparer.Ordinal).Distinct().Take(CallerMonitor.MaxCallers) },
        };
        return
        [
            .. FindGaps(),
            .. peers.Callers!.ListExpiring().Concat(clients.Callers!.ListExpiring()).Where(each => current.Contains(each.Issuer))
                .OrderBy(each => each.Expiry.End).ThenBy(each => each.Owner, StringComparer.Ordinal)
                .DistinctBy(each => each.Owner).Take(CallerMonitor.MaxCallers)
                .Select(each => new Concern(ConcernKind.CertificateExpiring, 0, $"The certificate with which {each.Owner} "
                    + $"connects {each.Expiry.Describe(now)}. Renew it with `etcdctl cluster issue`, and restart that program")),
        ];
    }

    /// <summary>Describes the callers of a port that would lose their access if the previous CAs were retired now.</summary>
    private static IEnumerable<string> ListCutOff(TlsFiles port) =>
        port.Callers!.ListCutOffBy(port.ReadAuthoritiesAfterRetirement(), port.AdmitsExternal())
            .Select(each => each.IsExternal ? $"{each} (whose external CA needs `etcdctl auth enable`)" : $"{each}");

    private IEnumerable<Concern> FindGaps()
    {
        // Use the readiness from the previous check. A new cluster enables authentication just after it has become ready, and
        // should not be reported as unprotected in that moment.
        bool isServing = _wasReady;
        _wasReady = member.IsReady;
        if (flags.AllowsHttp.Value)
        {
            yield return new Concern(ConcernKind.Unprotected, member.Id, $"{member.Options.Name} has --{flags.AllowsHttp.Name}. "
                + "Once all members have the secret and all clients use TLS, restart it without that flag, and with https URLs");
        }
        else if (isServing && !member.Auth.IsEnabled)
        {
            yield return new Concern(ConcernKind.Unprotected, 0, "Authentication is disabled, so every certificate gives full "
                + "access, unless it is from an external CA. Add users for your clients, and run `etcdctl user add root "
                + "--no-password` and `etcdctl auth enable`");
        }
    }
}
