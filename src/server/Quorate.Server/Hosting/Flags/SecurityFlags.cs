using Quorate.Protocol.GoSyntax;

namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags for TLS and for access from browsers.</summary>
internal sealed class SecurityFlags(FlagReader flags)
{
    private const string ClientSection = "client-transport-security.";
    private const string PeerSection = "peer-transport-security.";

    public ClusterSecretFlags Secret { get; } = new(flags.OnlyInQuorate);

    public Flag<string> CertFile { get; } = flags.Text("cert-file", "",
        "Path of the TLS certificate that the server presents to clients.",
        key: ClientSection + "cert-file");

    public Flag<string> KeyFile { get; } = flags.Text("key-file", "",
        "Path of the private key for --cert-file.",
        key: ClientSection + "key-file");

    public Flag<string> ClientCertFile { get; } = flags.Text("client-cert-file", "",
        "Path of the TLS client certificate that Go etcd uses to connect to its own client URLs. Quorate uses this path only as "
        + "the default for --join-cert.",
        key: ClientSection + "client-cert-file");

    public Flag<string> ClientKeyFile { get; } = flags.Text("client-key-file", "",
        "Path of the private key for --client-cert-file.",
        key: ClientSection + "client-key-file");

    public Flag<bool> ClientCertAuth { get; } = flags.Boolean("client-cert-auth", "false",
        "Require a valid TLS certificate from each client of an https URL. With authentication enabled, the certificate's "
        + "common name is the user of gRPC calls that have no token.",
        key: ClientSection + "client-cert-auth");

    public Flag<string> ClientCrlFile { get; } = flags.Text("client-crl-file", "",
        "Path of the certificate revocation list (CRL) for client certificates. It needs --client-cert-auth or "
        + "--trusted-ca-file.",
        key: ClientSection + "crl-file");

    /// <summary>The common names that a client's certificate may have. Only a file can set them (spec 06 §3.3).</summary>
    public Flag<IReadOnlyList<string>> ClientCertAllowedCn { get; } = flags.FileOnlyList("client-cert-allowed-cn",
        key: ClientSection + "allowed-cn");

    public Flag<IReadOnlyList<string>> ClientCertAllowedHostname { get; } = flags.List("client-cert-allowed-hostname", "",
        "Comma-separated host names. If set, a client's certificate must be valid for one of them. It needs --client-cert-auth "
        + "or --trusted-ca-file.",
        key: ClientSection + "allowed-hostname");

    public Flag<string> TrustedCaFile { get; } = flags.Text("trusted-ca-file", "",
        "Path of the CA certificates that verify client certificates. If set, clients of https URLs must present a "
        + "certificate.",
        key: ClientSection + "trusted-ca-file");

    public Flag<string> ExternalCaFile { get; } = flags.OnlyInQuorate.Text("external-ca-file", "",
        "Path of external CAs, such as a company's, whose certificates log clients in as users other than root: by common name "
        + "or URI, also in JSON. Their calls are refused while authentication is disabled. If set, clients of https URLs must "
        + "present a certificate. Only Quorate has this flag.",
        key: ClientSection + "external-ca-file");

    public Flag<bool> AutoTls { get; } = flags.Boolean("auto-tls", "false",
        "Generate a self-signed certificate for client connections, unless --cert-file is set.",
        key: ClientSection + "auto-tls");

    public Flag<string> PeerCertFile { get; } = flags.Text("peer-cert-file", "",
        "Path of the TLS certificate that this member presents to other members.",
        key: PeerSection + "cert-file");

    public Flag<string> PeerKeyFile { get; } = flags.Text("peer-key-file", "",
        "Path of the private key for --peer-cert-file.",
        key: PeerSection + "key-file");

    public Flag<string> PeerClientCertFile { get; } = flags.Text("peer-client-cert-file", "",
        "Path of the TLS certificate for outgoing connections to other members. If empty, --peer-cert-file is used.",
        key: PeerSection + "client-cert-file");

    public Flag<string> PeerClientKeyFile { get; } = flags.Text("peer-client-key-file", "",
        "Path of the private key for --peer-client-cert-file.",
        key: PeerSection + "client-key-file");

    public Flag<bool> PeerClientCertAuth { get; } = flags.Boolean("peer-client-cert-auth", "false",
        "Require a valid TLS certificate from each member that connects to an https URL of this one.",
        key: PeerSection + "client-cert-auth");

    public Flag<string> PeerTrustedCaFile { get; } = flags.Text("peer-trusted-ca-file", "",
        "Path of the CA certificates that verify other members' certificates. If set, members must present a certificate at "
        + "https URLs.",
        key: PeerSection + "trusted-ca-file");

    public Flag<bool> PeerAutoTls { get; } = flags.Boolean("peer-auto-tls", "false",
        "Generate a self-signed certificate for peer connections, unless --peer-cert-file is set. With it, this member does not "
        + "verify the members that it connects to.",
        key: PeerSection + "auto-tls");

    public Flag<IReadOnlyList<string>> PeerCertAllowedCn { get; } = flags.List("peer-cert-allowed-cn", "",
        "Comma-separated common names (CN). If set, a peer's certificate must have one of them. It needs "
        + "--peer-client-cert-auth or --peer-trusted-ca-file.",
        key: PeerSection + "allowed-cn");

    public Flag<IReadOnlyList<string>> PeerCertAllowedHostname { get; } = flags.List("peer-cert-allowed-hostname", "",
        "Comma-separated host names. If set, a peer's certificate must be valid for one of them. It needs "
        + "--peer-client-cert-auth or --peer-trusted-ca-file, and excludes --peer-cert-allowed-cn.",
        key: PeerSection + "allowed-hostname");

    public Flag<string> PeerCrlFile { get; } = flags.Text("peer-crl-file", "",
        "Path of the certificate revocation list (CRL) for peer certificates. It needs --peer-client-cert-auth or "
        + "--peer-trusted-ca-file.",
        key: PeerSection + "crl-file");

    public Flag<bool> PeerSkipClientSanVerification { get; } = flags.Boolean("peer-skip-client-san-verification", "false",
        "Do not check that a connecting peer's IP address matches a subject alternative name (SAN) in its certificate.",
        key: PeerSection + "skip-client-san-verification");

    public Flag<long> SelfSignedCertValidity { get; } = flags.Unsigned("self-signed-cert-validity", "1",
        "Validity of the certificates that --auto-tls and --peer-auto-tls generate, in years.");

    public Flag<IReadOnlyList<string>> CipherSuites { get; } = flags.List("cipher-suites", "",
        "Comma-separated cipher suites to allow for TLS 1.2. If empty, the system's defaults are used. It is refused on Windows, "
        + "and with --tls-min-version=TLS1.3.");

    public Flag<string> TlsMinVersion { get; } = flags.Text("tls-min-version", "TLS1.2",
        "Minimum TLS version: TLS1.2 or TLS1.3.");

    public Flag<string> TlsMaxVersion { get; } = flags.Text("tls-max-version", "",
        "Maximum TLS version: TLS1.2 or TLS1.3. If empty, it is TLS1.3.");

    public Flag<string> Console { get; } = flags.OnlyInQuorate.Text("console", "true",
        "Serve the console, a web UI for the cluster, at /console/ on the client URLs: true, false or read-only. It needs "
        + "--enable-grpc-gateway.",
        validate: value => value == "read-only" || GoValues.TryBoolean(value, out _) ? null : "must be true, false or read-only");

    public Flag<IReadOnlyList<string>> Cors { get; } = flags.List("cors", "",
        "Comma-separated origins (scheme://host:port) whose web pages may send requests to this member (CORS), besides the "
        + "cluster's own consoles. '*' allows all, as etcd does by default, except in requests with a client certificate.",
        validate: value => value == "*" ? null : FlagValueParser.GetUrlsError(value));

    public Flag<IReadOnlyList<string>> HostWhitelist { get; } = flags.List("host-whitelist", "*",
        "Comma-separated host names that are accepted in the Host header of HTTP requests without TLS; '*' allows all. It "
        + "does not apply to gRPC, or to the peer and metrics URLs.");

    public bool MayHaveExternalCas => ExternalCaFile.Value.Length > 0 || Secret.IsUsed;

    public bool AsksForClientCertificate => ClientCertAuth.Value || TrustedCaFile.Value.Length > 0 || MayHaveExternalCas;

    public bool AsksForPeerCertificate => PeerClientCertAuth.Value || PeerTrustedCaFile.Value.Length > 0 || Secret.IsUsed;

    public bool DemandsClientCertificate => AsksForClientCertificate && !IgnoresClientChecks;

    public bool DemandsPeerCertificate => AsksForPeerCertificate && !IgnoresPeerChecks;

    /// <summary>The flags that make the peer port verify its callers.</summary>
    public Flag[] PeerChecks => [PeerClientCertAuth, PeerTrustedCaFile, PeerCrlFile, PeerCertAllowedCn, PeerCertAllowedHostname];

    /// <summary>
    /// Whether the client port admits everybody, as etcd does with a generated certificate (spec 06 §10.6). Unlike in etcd, a
    /// port keeps its demand if any setting says whose certificates count, because its clients can then meet it.
    /// </summary>
    public bool IgnoresClientChecks => AutoTls.Value && AreEmpty(CertFile, KeyFile, TrustedCaFile, ExternalCaFile, ClientCrlFile,
        ClientCertAllowedCn, ClientCertAllowedHostname);

    /// <summary>
    /// Whether <see cref="PeerChecks"/> have no effect, as in etcd. Members that call each other with generated certificates
    /// could pass none of them.
    /// </summary>
    public bool IgnoresPeerChecks => PeerAutoTls.Value && AreEmpty(PeerCertFile, PeerKeyFile, PeerClientCertFile);

    private static bool AreEmpty(params Flag[] settings) => settings.All(flag => flag.Text.Length == 0);
}
