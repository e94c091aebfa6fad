using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Quorate.Http.Callers;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// The TLS configuration for either clients or peers (spec 06 §10). All files are read again at every handshake.
/// </summary>
internal sealed class TlsFiles
{
    private readonly Lock _lock = new();
    private CallerAuthorities? _authorities;
    private CallerAuthorities? _afterRetirement;

    public required string CertFile { get; init; }

    public required string KeyFile { get; init; }

    /// <summary>The path of the certificate for outgoing connections. If it is empty, they use <c>CertFile</c>.</summary>
    public string ClientCertFile { get; init; } = "";

    public string ClientKeyFile { get; init; } = "";

    public string TrustedCaFile { get; init; } = "";

    public bool ClientCertAuth { get; init; }

    public string CrlFile { get; init; } = "";

    public IReadOnlyList<string> AllowedNames { get; init; } = [];

    public IReadOnlyList<string> AllowedHostnames { get; init; } = [];

    /// <summary>The names of the cipher suites allowed in TLS 1.2; empty for the platform's default.</summary>
    public IReadOnlyList<string> CipherSuites { get; init; } = [];

    /// <summary>The allowed TLS versions.</summary>
    public SslProtocols Protocols { get; init; } = SslProtocols.Tls12 | SslProtocols.Tls13;

    /// <summary>Whether to accept a peer whose certificate is not valid for the address from which it connects.</summary>
    public bool SkipsAddressCheck { get; init; }

    /// <summary>
    /// Whether to accept any server certificate. This is needed if each member generates its own certificate, which the others
    /// cannot know.
    /// </summary>
    public bool TrustsAnyServer { get; init; }

    /// <summary>
    /// The name for which server certificates must be valid, instead of the host that is connected to; empty for none.
    /// </summary>
    public string ServerName { get; init; } = "";

    public bool IsConfigured => CertFile.Length > 0 || KeyFile.Length > 0;

    /// <summary>Whether clients must present a certificate.</summary>
    public bool DemandsCertificate => ClientCertAuth || TrustedCaFile.Length > 0 || ExternalCas is not null;

    /// <summary>
    /// The certificate and the CAs that the member derives from a cluster secret; null without one. If it is set, the paths of
    /// this configuration only name the secret.
    /// </summary>
    internal RenewingCertificate? Issued
    {
        get;
        init
        {
            field = value;
            value?.Announce = ReadAnnouncement;
        }
    }

    /// <summary>The CAs of --external-ca-file; null without that flag.</summary>
    internal ExternalCaFile? ExternalCas { get; init; }

    /// <summary>Returns whether callers that only an external CA vouches for may make calls at present.</summary>
    internal Func<bool> AdmitsExternal { get; set; } = () => false;

    /// <summary>
    /// The record of the connected callers and their certificates; null without a cluster secret or external CAs.
    /// </summary>
    internal CallerCertificateRegistry? Callers { get; init; }

    /// <summary>Whether the files come from --auto-tls or --peer-auto-tls.</summary>
    internal bool IsGenerated { get; init; }

    internal ICertificateSource Own =>
        field ??= Issued ?? (ICertificateSource)new CertificateKeyFiles(CertFile, KeyFile, ReadAnnouncement);

    internal ICertificateSource OwnAsClient =>
        field ??= ClientCertFile.Length > 0 || ClientKeyFile.Length > 0
            ? new CertificateKeyFiles(ClientCertFile, ClientKeyFile) : Own;

    /// <summary>The trusted authorities, for both directions. External CAs are not among them.</summary>
    internal CertificateTrust Trust => field ??= Issued?.Trust ?? CertificateTrust.FromFile(TrustedCaFile);

    /// <summary>
    /// Checks the settings and reads the certificates and keys, so that a mistake prevents the start. It does not read the
    /// revocation list. Throws an <see cref="IOException"/> with the reason.
    /// </summary>
    public void Check()
    {
        if (AllowedNames.Count > 0 && AllowedHostnames.Count > 0)
        {
            throw new IOException($"AllowedCNs and AllowedHostnames are mutually exclusive (cns=[{Quoted(AllowedNames)}], "
                + $"hostnames=[{Quoted(AllowedHostnames)}])");
        }

        if (ClientCertFile.Length > 0 != ClientKeyFile.Length > 0)
        {
            throw new IOException("ClientKeyFile and ClientCertFile must both be present or both absent: "
                + $"key: {ClientKeyFile}, cert: {ClientCertFile}]");
        }

        Own.Read();
        OwnAsClient.Read();
        CipherSuiteNames.ToPolicy(CipherSuiteNames.Parse(CipherSuites));
    }

    /// <summary>The format in which etcd logs the configuration (spec 06 §13.4).</summary>
    public override string ToString() =>
        $"cert = {CertFile}, key = {KeyFile}, client-cert={ClientCertFile}, client-key={ClientKeyFile}, "
        + $"trusted-ca = {TrustedCaFile}, client-cert-auth = {(ClientCertAuth ? "true" : "false")}, crl-file = {CrlFile}";

    /// <summary>Creates the TLS client for outgoing connections.</summary>
    /// <param name="checked">Called for each server with its host, its certificate, and the reason if it is refused.</param>
    /// <param name="refused">Called with the host and the reason when a server refuses this member.</param>
    internal TlsClient CreateClient(
        Action<string, X509Certificate2?, string?>? @checked = null, Action<string, string>? refused = null) =>
        new(TrustsAnyServer ? null : Trust, IsConfigured ? OwnAsClient : null)
        {
            ServerName = ServerName,
            AlternativeName = Issued is null ? "" : Identity.AnyMember,
            Protocols = Protocols,
            Check = TrustsAnyServer ? null : GetNameValidationError,
            Checked = @checked,
            Refused = refused,
            Register = Issued is null || Callers is null ? null : Callers.AddDialed,
        };

    /// <summary>
    /// Returns the CAs that verify callers now. It is null if the operator has named none, so that those of the system count.
    /// </summary>
    internal CallerAuthorities? ReadAuthorities()
    {
        lock (_lock)
        {
            CertificateAuthority? issuer = Issued?.Issuer;
            TrustAnchors? trusted = issuer?.Anchors ?? Trust.ReadConfigured();
            X509Certificate2Collection? ofFile = ExternalCas?.Read();
            if (trusted is null && ofFile is null)
            {
                return null;
            }

            if (_authorities?.IsMadeOf(trusted, issuer?.External, ofFile) != true)
            {
                _authorities = new CallerAuthorities(trusted, issuer?.External, ofFile);
                _afterRetirement = issuer is null ? null : _authorities.WithTrusted(issuer.WithoutPrevious().Anchors);
            }

            return _authorities;
        }
    }

    /// <summary>Returns the CAs that would verify callers if the cluster secret's previous ones were retired.</summary>
    internal CallerAuthorities ReadAuthoritiesAfterRetirement()
    {
        lock (_lock)
        {
            ReadAuthorities();
            return _afterRetirement!;
        }
    }

    /// <summary>Whether the present CAs would have let a certificate make calls under the name that it got.</summary>
    internal bool StillAdmits(AdmittedCertificate certificate) => ReadAuthorities() is not { } authorities
        || (certificate.Chain.StandingWith(authorities) is { } standing && standing.Name == certificate.Standing.Name
            && standing.IsServed(AdmitsExternal()));

    /// <summary>
    /// Returns the reason why a client certificate is refused, in the wording of Go's libraries; null if it is accepted.
    /// </summary>
    /// <inheritdoc cref="CertificateTrust.GetClientError" path="/param"/>
    internal string? GetClientValidationError(IReadOnlyList<X509Certificate2> sent, X509Chain? chain,
        out CallerStanding? standing)
    {
        string? error;
        if (ReadAuthorities() is { } authorities)
        {
            standing = authorities.Verify(sent, DateTime.UtcNow, out string? reason);
            error = CertificateTrust.Describe(reason);
        }
        else
        {
            error = Trust.GetClientError(sent, chain);
            standing = error is null ? CallerAuthorities.StandingOfTrusted(sent[0]) : null;
        }

        return error ?? GetNameValidationError(sent[0])
            ?? (CrlFile.Length > 0 ? CertificateRevocationFile.GetValidationError(CrlFile, sent) : null);
    }

    /// <summary>
    /// Whether a peer's certificate has to be valid for the address from which it connects. With a cluster secret, certificates
    /// with the name <c>Identity.AnyMember</c> are exempt: members issue those for themselves, and could put any address into
    /// them.
    /// </summary>
    internal bool ChecksAddressOf(CallerCertificate certificate) =>
        !SkipsAddressCheck && (Issued is null || !certificate.Names.Contains(Identity.AnyMember));

    private SslCertificateTrust? ReadAnnouncement() => ReadAuthorities()?.Announcement;

    /// <summary>
    /// Returns an error unless the certificate has one of the allowed common names or host names; null if it has, or none are
    /// configured. This applies to both incoming and outgoing connections (spec 06 §10.4).
    /// </summary>
    private string? GetNameValidationError(X509Certificate2 certificate)
    {
        bool isAllowed = (AllowedNames.Count == 0
                || AllowedNames.Contains(SubjectAttribute.Of(certificate, SubjectAttribute.CommonName) ?? ""))
            && (AllowedHostnames.Count == 0 || AllowedHostnames.Any(CertificateNames.Of(certificate).Match));
        return isAllowed ? null : "client certificate authentication failed";
    }

    private static string Quoted(IEnumerable<string> names) => string.Join(' ', names.Select(name => $"\"{name}\""));
}
