using Quorate.Protocol.Transport.Issuing;

namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags with which a member issues its own certificates. Only Quorate has them.</summary>
internal sealed class ClusterSecretFlags(FlagReader flags)
{
    public Flag<string> File { get; } = flags.Text("cluster-secret", "",
        "Path of a file from 'etcdctl cluster secret new'. The member issues and renews its own certificates with it, requires "
        + "certificates on both ports, and enables authentication in a new cluster. It excludes the flags for certificate, key "
        + "and CA files. Only Quorate has these flags.");

    public Flag<IReadOnlyList<string>> Hosts { get; } = flags.List("cluster-secret-hosts", "",
        "Comma-separated host names and IP addresses to add to this member's certificates, such as those of a load balancer.",
        validate: value => FlagValueParser.ToList(value).FirstOrDefault(host => !Identity.IsHost(host.Trim())) is { } wrong
            ? $"\"{wrong}\" is neither a host name nor an IP address" : null);

    public Flag<TimeSpan> CertLifetime { get; } = flags.Duration("cluster-secret-cert-lifetime",
        $"{RenewingCertificate.DefaultLifetime.TotalHours}h",
        "Lifetime of the certificates that this member issues for itself, at least 3s. They are renewed after a third of it.");

    public Flag<bool> AllowsHttp { get; } = flags.Boolean("cluster-secret-allow-http", "false",
        "Keep the http URLs while a cluster without TLS moves to a secret. Each client URL then also accepts TLS.");

    public bool IsUsed => File.Value.Length > 0;

    /// <summary>
    /// Whether the member has a cluster secret and no --cluster-secret-allow-http, so that its peer and client URLs must use TLS.
    /// </summary>
    public bool IsEnforced => IsUsed && !AllowsHttp.Value;
}
