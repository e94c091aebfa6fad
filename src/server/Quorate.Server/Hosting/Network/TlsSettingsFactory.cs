using System.Security.Authentication;
using Quorate.Client.Connections;
using Quorate.Diagnostics.Logging;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;
using Quorate.Replication.Running;
using Quorate.Server.Hosting.Certificates;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Settings;
using Quorate.Storage.Files;

namespace Quorate.Server.Hosting.Network;

/// <summary>Converts the flags into the TLS settings for clients, for peers and for --join.</summary>
internal sealed class TlsSettingsFactory(EtcdOptions options, EtcdLog log)
{
    /// <summary>
    /// The longest time for which a client or peer is remembered after its last connection has closed. During a rotation of the
    /// cluster secret, the member does not advise retiring the previous CA while a remembered caller has used it.
    /// </summary>
    private static readonly TimeSpan s_callerMemory = TimeSpan.FromMinutes(10);

    private readonly SecurityFlags _flags = options.Security;
    private readonly ReloadingFile<ClusterSecret>? _secret = OpenSecret(options.Security.Secret, log);
    private readonly ExternalCaFile? _external = OpenExternalCas(options.Security.ExternalCaFile);

    public TlsFiles Peers =>
        field ??= _secret is null ? ForPeers() : FromSecret(secret => secret.Peers, _flags.PeerCrlFile, external: null);

    public TlsFiles Clients =>
        field ??= _secret is null ? ForClients() : FromSecret(secret => secret.Clients, _flags.ClientCrlFile, _external);

    /// <summary>The settings with which this member calls the client ports of others.</summary>
    public FileTlsOptions Join => field ??= _secret is null ? JoinFiles.ReadTls()!
        : FileTlsOptions.Of(RenewingCertificate.OfRoot(_secret, Owner, _flags.Secret.CertLifetime.Value), Protocols);

    private string Owner => $"member {options.Name}";

    private ConnectionFlagValues JoinFiles
    {
        get
        {
            (JoinFlags join, TlsFiles own) = (options.Join, Clients);
            (string Cert, string Key) files =
                own.ClientCertFile.Length > 0 ? (own.ClientCertFile, own.ClientKeyFile) : (own.CertFile, own.KeyFile);
            files = join.Cert.Value.Length > 0 ? (join.Cert.Value, join.Key.Value) : files;
            return new ConnectionFlagValues
            {
                CertFile = files.Cert,
                KeyFile = files.Key,
                CaFile = join.CaCert.Value.Length > 0 ? join.CaCert.Value : own.TrustedCaFile,
                SkipsVerification = join.InsecureSkipTlsVerify.Value,
                TlsVersions = Protocols,
                RequiresTls = true,
            };
        }
    }

    private SslProtocols Protocols =>
        (_flags.TlsMinVersion.Value == "TLS1.3" ? SslProtocols.None : SslProtocols.Tls12)
        | (_flags.TlsMaxVersion.Value == "TLS1.2" ? SslProtocols.None : SslProtocols.Tls13);

    /// <summary>Checks a member without data. One with data must be able to restart, and reports the same as concerns.</summary>
    /// <exception cref="OptionsException">The member must not start.</exception>
    public void CheckNewMember()
    {
        MissingCaCheck.CheckNewMember(options);
        IneffectiveSettingsCheck.CheckNewMember(options);
        if (_external?.UnreadPart is { } unread)
        {
            throw new OptionsException($"--{_flags.ExternalCaFile.Name}: {unread}");
        }
    }

    /// <summary>
    /// Starts to monitor the certificates that the member uses, and its cluster secret if it has one, until it stops.
    /// </summary>
    public void Watch(Member member)
    {
        member.Findings.Report("missing CAs", MissingCaCheck.FindConcerns(options, member.Id));
        member.Findings.Report("ineffective settings", IneffectiveSettingsCheck.FindConcerns(options, member.Id));
        Clients.AdmitsExternal = () => member.Auth.IsEnabled;
        ClusterSecretMonitor? secret =
            _secret is null ? null : new ClusterSecretMonitor(member, _flags.Secret, _secret, Peers, Clients, log);
        new CertificateMonitor(member, [.. ListUses(member)], new CallerMonitor(member, Peers, Clients, log), secret).Start();
    }

    /// <summary>
    /// Whether any connection could ever be verified against the CAs of the operating system. Even a member without TLS may be
    /// told to call a peer at an https URL.
    /// </summary>
    public static bool MayUseSystemCas(EtcdOptions options)
    {
        static bool Has(Flag<string> flag) => flag.Value.Length > 0;

        SecurityFlags flags = options.Security;
        bool forPeers = !Has(flags.PeerTrustedCaFile)
            && (!flags.PeerAutoTls.Value || Has(flags.PeerCertFile) || flags.PeerClientCertAuth.Value);
        bool forClients = !Has(flags.TrustedCaFile)
            && (flags.ClientCertAuth.Value || (options.Join.IsUsed && !Has(options.Join.CaCert)));

        // The console calls the other members for a browser that has shown no certificate.
        bool forConsole = flags.Console.Value != "false" && (!Has(flags.TrustedCaFile)
            || options.ClientListenUrls.Concat(options.Member.ListenClientHttpUrls.Value).Any(url => !url.IsTls));
        bool forMembers = flags.Secret.IsUsed
            ? forConsole && flags.Secret.AllowsHttp.Value : forPeers || forClients || forConsole;
        return forMembers || options.Discovery.Endpoints.Value.Count > 0 || options.Tracing.Enable.Value;
    }

    private static ReloadingFile<ClusterSecret>? OpenSecret(ClusterSecretFlags flags, EtcdLog log)
    {
        if (!flags.IsUsed)
        {
            return null;
        }

        try
        {
            ReloadingFile<ClusterSecret> secret = ClusterSecret.Open(flags.File.Value);
            if (!OperatingSystem.IsWindows() && File.GetUnixFileMode(flags.File.Value).HasFlag(UnixFileMode.OtherRead))
            {
                log.Warn("every user can read the cluster secret, unless its directory is private", ("path", flags.File.Value));
            }

            return secret;
        }
        catch (IOException error)
        {
            throw new StartException("failed to read the cluster secret", ("error", error.Message));
        }
    }

    private static ExternalCaFile? OpenExternalCas(Flag<string> file)
    {
        try
        {
            return file.Value.Length == 0 ? null : new ExternalCaFile(file.Value, TimeProvider.System);
        }
        catch (IOException error)
        {
            throw new StartException($"failed to read --{file.Name}", ("error", error.Message));
        }
    }

    private IEnumerable<TlsCertificateInspector> ListUses(Member member)
    {
        // Members that verify the certificates of their peers usually have peers that do so too.
        bool IsVerified() => Peers.DemandsCertificate && member.Cluster.Members.Count > 1;

        if (options.PeerListenUrls.Any(url => url.IsTls))
        {
            bool hasSecond = Peers.ClientCertFile.Length > 0;
            yield return TlsCertificateInspector.OfServer("peer", Peers, hasSecond ? null : IsVerified);
            if (hasSecond)
            {
                yield return new("peer_client", Peers.OwnAsClient, Peers.ClientCertFile, Peers.Trust, Peers.TrustedCaFile)
                {
                    IsVerifiedAsClient = IsVerified,
                };
            }
        }

        if (options.ClientListenUrls.Concat(options.Member.ListenClientHttpUrls.Value)
            .Concat(options.Monitoring.ListenMetricsUrls.Value).Any(url => url.IsTls))
        {
            yield return TlsCertificateInspector.OfServer("server", Clients);
        }

        if (options.Join.IsUsed && JoinFiles is var files
            && (files.CertFile, files.CaFile) != (Clients.CertFile, Clients.TrustedCaFile))
        {
            yield return new("join", Join.Client.Own, files.CertFile, Join.Client.Trust ?? CertificateTrust.System, files.CaFile);
        }
    }

    private TlsFiles FromSecret(Func<ClusterSecret, CertificateAuthority> select, Flag<string> crlFile, ExternalCaFile? external)
    {
        (string path, TimeSpan lifetime) = (_flags.Secret.File.Value, _flags.Secret.CertLifetime.Value);
        return new TlsFiles
        {
            Issued = new RenewingCertificate(_secret!, select,
                () => new Identity(Owner, User: null) { Hosts = SelfIssuedTlsUrls.FindHosts(options) }, lifetime,
                TimeProvider.System),
            Callers = new CallerCertificateRegistry(lifetime < s_callerMemory ? lifetime : s_callerMemory, TimeProvider.System),
            CertFile = path,
            KeyFile = path,
            TrustedCaFile = path,
            ExternalCas = external,
            ClientCertAuth = true,
            CrlFile = crlFile.Value,
            CipherSuites = _flags.CipherSuites.Value,
            Protocols = Protocols,
            SkipsAddressCheck = _flags.PeerSkipClientSanVerification.Value,
        };
    }

    private TlsFiles ForClients()
    {
        (string Cert, string Key) files = (_flags.CertFile.Value, _flags.KeyFile.Value);
        if (_flags.AutoTls.Value)
        {
            files = OrSelfSigned(files, "client", [.. options.ClientListenUrls, .. options.Member.ListenClientHttpUrls.Value]);
        }

        return new TlsFiles
        {
            CertFile = files.Cert,
            KeyFile = files.Key,
            IsGenerated = files.Cert != _flags.CertFile.Value,
            ClientCertFile = _flags.ClientCertFile.Value,
            ClientKeyFile = _flags.ClientKeyFile.Value,
            TrustedCaFile = _flags.TrustedCaFile.Value,
            ExternalCas = _external,
            Callers = _external is null ? null : new CallerCertificateRegistry(s_callerMemory, TimeProvider.System),
            ClientCertAuth = _flags.ClientCertAuth.Value && !_flags.IgnoresClientChecks,
            CrlFile = _flags.ClientCrlFile.Value,
            AllowedNames = _flags.ClientCertAllowedCn.Value,
            AllowedHostnames = _flags.ClientCertAllowedHostname.Value,
            CipherSuites = _flags.CipherSuites.Value,
            Protocols = Protocols,
        };
    }

    private TlsFiles ForPeers()
    {
        (string Cert, string Key) files = (_flags.PeerCertFile.Value, _flags.PeerKeyFile.Value);
        if (_flags.PeerAutoTls.Value)
        {
            files = OrSelfSigned(files, "peer", options.PeerListenUrls);
        }

        bool isSelfSigned = files.Cert != _flags.PeerCertFile.Value;
        SecurityFlags checks = _flags.IgnoresPeerChecks ? ServerFlags.Defaults.Security : _flags;
        return new TlsFiles
        {
            CertFile = files.Cert,
            KeyFile = files.Key,
            ClientCertFile = _flags.PeerClientCertFile.Value,
            ClientKeyFile = _flags.PeerClientKeyFile.Value,
            TrustedCaFile = checks.PeerTrustedCaFile.Value,
            ClientCertAuth = checks.PeerClientCertAuth.Value,
            CrlFile = checks.PeerCrlFile.Value,
            AllowedNames = checks.PeerCertAllowedCn.Value,
            AllowedHostnames = checks.PeerCertAllowedHostname.Value,
            CipherSuites = _flags.CipherSuites.Value,
            Protocols = Protocols,
            SkipsAddressCheck = _flags.PeerSkipClientSanVerification.Value,
            IsGenerated = isSelfSigned,
            TrustsAnyServer = isSelfSigned,
            ServerName = _flags.PeerTrustedCaFile.Value.Length == 0 ? options.Discovery.Srv.Value : "",
        };
    }

    /// <summary>Returns the configured files; if there are none, self-signed ones for the listening addresses.</summary>
    /// <param name="side">"client" or "peer".</param>
    private (string Cert, string Key) OrSelfSigned((string Cert, string Key) configured, string side, IReadOnlyList<EtcdUrl> urls)
    {
        if (configured.Cert.Length > 0 || configured.Key.Length > 0)
        {
            log.Warn($"ignoring {side} auto TLS since certs given");
            return configured;
        }

        try
        {
            LocalFileSystem.Instance.CreateDurableDirectory(options.DataDirectory);
            string directory = Path.Combine(options.DataDirectory, "fixtures", side);
            IEnumerable<string> hosts = urls.Where(url => !url.IsUnix).Select(url => url.Host);
            return SelfSignedCertificate.Ensure(directory, hosts, _flags.SelfSignedCertValidity.Value, log);
        }
        catch (IOException error)
        {
            throw new StartException($"failed to get {side} self-signed certs", ("error", error.Message));
        }
    }
}
