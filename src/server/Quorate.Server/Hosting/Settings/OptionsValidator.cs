using System.Net;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Text;
using Quorate.Protocol.Transport;
using Quorate.Replication.Background.Compaction;
using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Settings;

/// <summary>
/// Checks the server's settings, alone and in combination, in the order in which etcd does. The first failure is thrown as an
/// <see cref="OptionsException"/>.
/// </summary>
/// <param name="log">Receives warnings about valid but questionable settings.</param>
internal sealed class OptionsValidator(EtcdOptions options, EtcdLog? log = null)
{
    public void ValidateAll()
    {
        ValidateLogging();
        ValidateListeners();
        ValidateAdvertisedHosts();
        ValidateDiscovery();
        ValidateJoin();
        ValidatePlacement();
        ValidateTimes();
        ValidateClientUrlsAreAdvertised();
        ValidateCompaction();
        ValidateTracing();
        ValidateFeatures();
        if (options.HasDefaultName)
        {
            log?.Warn("it isn't recommended to use default name, please set a value for --name. "
                + "Note that etcd might run into issue when multiple members have the same default name");
        }

        ValidateTls();
        ValidateCertificateChecks();
        ValidateSecret();
    }

    /// <summary>Checks the rules that must pass before the log can be opened.</summary>
    public void ValidateLogging()
    {
        LoggingFlags logging = options.Logging;
        string logger = logging.Logger.Value;
        IReadOnlyList<string> outputs = logging.Outputs.Value;
        Require(options.Discovery.Fallback.Value != "proxy",
            "v2 proxy is deprecated, and --discovery-fallback can't be configured as \"proxy\"");
        Require(logger != "capnslog" || options.CompatVersion.Minor == 4, "--logger=capnslog is removed in v3.5");
        Require(logger is "zap" or "capnslog", $"unknown logger option \"{logger}\"", logging.Logger);
        Require(outputs.Count <= 1 || !outputs.Contains("default"),
            "multi logoutput for \"default\" is not supported yet", logging.Outputs);
        Require(outputs.Count <= 1 || !outputs.Contains(EtcdLog.Journal),
            "running with systemd/journal but other '--log-outputs' values "
            + $"([{string.Join(' ', outputs.Select(output => $"\"{output}\""))}]) are configured with 'default'; "
            + "override 'default' value with something else");
        Require(!logging.EnableRotation.Value || outputs.Count(EtcdLog.IsFile) == 1,
            "--log-outputs requires a single file path when --log-rotate-config-json is defined");
    }

    private void ValidateListeners()
    {
        ValidateListenUrls(options.Member.ListenPeerUrls);
        ValidateListenUrls(options.Member.ListenClientUrls);
        ValidateListenUrls(options.Member.ListenClientHttpUrls);
        ValidateListenUrls(options.Monitoring.ListenMetricsUrls);
    }

    private void ValidateListenUrls(Flag<IReadOnlyList<EtcdUrl>> flag)
    {
        foreach (EtcdUrl url in flag.Value.Where(url => !url.IsUnix))
        {
            if (url.Host != "localhost" && !IPAddress.TryParse(url.Host, out _))
            {
                throw new OptionsException(options.Locate($"expected IP in URL for binding ({url.Text})", [flag]))
                {
                    Remedy = $"in --{flag.Name}, write an IP address of this host, or 0.0.0.0 for all of them. "
                        + "Host names belong in the advertised URLs",
                };
            }
        }
    }

    private void ValidateAdvertisedHosts()
    {
        foreach (EtcdUrl url in options.Clustering.AdvertisePeerUrls.Value)
        {
            Require(url.Host.Length > 0,
                $"--initial-advertise-peer-urls \"{url.Text}\" must be \"host:port\" (unexpected empty host ({url.Text}))");
        }

        foreach (EtcdUrl url in options.Clustering.AdvertiseClientUrls.Value)
        {
            Require(url.Host.Length > 0,
                $"--advertise-client-urls \"{url.Text}\" must be in the format \"host:port\", \"unix:/path/to/socket\" or "
                + $"\"unixs:/path/to/socket\" (unexpected empty host ({url.Text}))");
        }
    }

    private void ValidateDiscovery()
    {
        DiscoveryFlags discovery = options.Discovery;
        string endpoints = discovery.Endpoints.Text;
        Flag[] bootstraps = [options.Clustering.InitialCluster, discovery.Srv, discovery.Endpoints];
        Require(bootstraps.Count(flag => flag.Text.Length > 0) <= 1,
            "multiple discovery or bootstrap flags are set. "
            + "Choose one of \"initial-cluster\", \"discovery-endpoints\" or \"discovery-srv\"",
            bootstraps);
        Require((discovery.Token.Value.Length > 0) == (endpoints.Length > 0),
            "both --discovery-token and --discovery-endpoints must be set");
        Require(endpoints.Length == 0 || endpoints.Split(',').All(endpoint => endpoint.Trim().Length > 0),
            "--discovery-endpoints must not contain empty endpoints");
    }

    private void ValidatePlacement()
    {
        const int MaxZone = 63;
        (long voters, TimeSpan patience) = (options.Join.Voters.Value, options.Join.ReplaceDeadAfter.Value);
        Require(voters == 0 || options.Join.IsUsed, "--voters needs --join");
        Require(voters == 0 || !options.Join.AsLearner.Value, "--join-as-learner and --voters exclude each other");
        Require(patience == TimeSpan.Zero || !options.Join.AsLearner.Value,
            "--join-as-learner and --replace-dead-after exclude each other");
        Require(patience == TimeSpan.Zero || voters >= 3,
            "--replace-dead-after needs --voters=3 or more, because a smaller cluster has no quorum beside a dead voter");
        Require(patience == TimeSpan.Zero || (patience >= TimeSpan.FromSeconds(5) && patience <= TimeSpan.FromDays(365)),
            "--replace-dead-after must be between 5s and a year, and should be longer than a reboot");
        Require(options.Clustering.Zone.Value.Trim() is { Length: <= MaxZone } zone && !zone.Any(char.IsControl),
            $"--zone must be one line of at most {MaxZone} characters");
    }

    private void ValidateJoin()
    {
        JoinFlags join = options.Join;
        if (!join.IsUsed)
        {
            // An empty --join is probably a variable that was not set. Ignoring it would make the member found a cluster of its
            // own.
            Require(!join.Endpoints.IsSet, "--join is empty; give it client URLs of the cluster");
            Require(!join.AsLearner.Value, "--join-as-learner needs --join");
            return;
        }

        Flag[] others = [options.Clustering.InitialCluster, options.Discovery.Srv, options.Discovery.Endpoints];
        foreach (Flag other in others)
        {
            Require(other.Text.Length == 0, $"--join and --{other.Name} are two ways to find a cluster; choose one");
        }

        Require((join.Cert.Value.Length > 0) == (join.Key.Value.Length > 0), "both --join-cert and --join-key must be set");
        int passwords = (join.User.Value.Contains(':', StringComparison.Ordinal) ? 1 : 0)
            + (join.Password.Value.Length > 0 ? 1 : 0) + (join.PasswordFile.Value.Length > 0 ? 1 : 0);
        Require(passwords == (join.User.Value.Length > 0 ? 1 : 0),
            "--join-user needs one password, and a password needs --join-user: use user:password, --join-password or "
            + "--join-password-file");
    }

    private void ValidateTimes()
    {
        long heartbeat = options.Member.HeartbeatInterval.Value;
        long election = options.Member.ElectionTimeout.Value;
        Require(heartbeat > 0, "--heartbeat-interval must be >0 (set to 0ms)");
        Require(election > 0, "--election-timeout must be >0 (set to 0ms)");
        Require(heartbeat <= election / 5,
            $"--election-timeout[{election}ms] should be at least as 5 times as --heartbeat-interval[{heartbeat}ms]");
        Require(election <= 50000, $"--election-timeout[{election}ms] is too long, and should be set less than 50000ms");
    }

    private void ValidateClientUrlsAreAdvertised()
    {
        if (options.Member.ListenClientUrls.IsSet && !options.Clustering.AdvertiseClientUrls.IsSet && !options.IsFromFile
            && !options.Join.IsUsed)
        {
            throw new OptionsException("--advertise-client-urls is required when --listen-client-urls is set explicitly")
            {
                ExtraWarning = "advertise client URLs are not set",
            };
        }
    }

    private void ValidateCompaction()
    {
        Flag<string> mode = options.Clustering.AutoCompactionMode;
        Flag<string> retention = options.Clustering.AutoCompactionRetention;
        Require(mode.Value.Length > 0, "undefined auto-compaction-mode", mode);
        Require(mode.Value is "periodic" or "revision", $"unknown auto-compaction-mode \"{mode.Value}\"", mode);
        try
        {
            // A retention from a configuration file is checked here, where its line can be reported. One from a flag or a
            // variable is replaced by "", which passes, so that it fails later in the start, as it does in etcd.
            _ = CompactionRetention.Parse(mode.Value, options.IsFromFile ? retention.Value : "");
        }
        catch (FormatException error)
        {
            throw new OptionsException(options.Locate($"{error.Message}; use a number or a duration such as 24h", retention));
        }
    }

    private void ValidateTracing()
    {
        const string Invalid = "distributed tracing configurition is not valid";
        if (options.Tracing.Enable.Value)
        {
            Flag<long> rate = options.Tracing.SamplingRate;
            Require(rate.Value >= 0, $"{Invalid}: (tracing sampling rate must be positive)", rate);
            Require(rate.Value <= 1_000_000, $"{Invalid}: (tracing sampling rate must be less than 1000000)", rate);
        }
    }

    private void ValidateFeatures()
    {
        FeatureGates gates = options.Gates;
        Require(gates.LeaseCheckpoint || !gates.LeaseCheckpointPersist,
            "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint",
            options.Features.Gates);
        if (gates.LeaseCheckpoint && !gates.LeaseCheckpointPersist)
        {
            log?.Warn("Detected that checkpointing is enabled without persistence. "
                + "Consider enabling feature gate LeaseCheckpointPersist");
        }

        TimeSpan interval = options.Features.CompactHashCheckTime.Value;
        Require(interval > TimeSpan.Zero, $"--compact-hash-check-time must be >0 (set to {GoDuration.Format(interval)})");
        Require(options.Member.MaxRequestBytes.Value > 0, "--max-request-bytes must be >0 (set to 0)");
    }

    private void ValidateTls()
    {
        SecurityFlags security = options.Security;
        Flag<string>[] versions = [security.TlsMinVersion, security.TlsMaxVersion];
        foreach (Flag<string> version in versions)
        {
            Require(version.Value is "" or "TLS1.2" or "TLS1.3",
                $"unexpected TLS version \"{version.Value}\" (must be one of: TLS1.2, TLS1.3)", version);
        }

        if (security.TlsMinVersion.Value == "TLS1.3")
        {
            Require(security.TlsMaxVersion.Value != "TLS1.2",
                "min version (TLS1.3) is greater than max version (TLS1.2)", versions);
            Require(security.CipherSuites.Value.Count == 0,
                "cipher suites cannot be configured when only TLS1.3 is enabled", security.CipherSuites);
        }
    }

    /// <summary>A port that asks for no certificate would admit the very callers that these flags are to keep out.</summary>
    private void ValidateCertificateChecks()
    {
        SecurityFlags tls = options.Security;
        RequireDemand(tls.DemandsClientCertificate, tls.TrustedCaFile,
            tls.ClientCrlFile, tls.ClientCertAllowedCn, tls.ClientCertAllowedHostname);
        RequireDemand(tls.DemandsPeerCertificate || tls.IgnoresPeerChecks, tls.PeerTrustedCaFile,
            tls.PeerCrlFile, tls.PeerCertAllowedCn, tls.PeerCertAllowedHostname);
        RequireTls(tls.ClientCrlFile, options.Member.ListenClientUrls, options.Member.ListenClientHttpUrls.Value);
        RequireTls(tls.PeerCrlFile, options.Member.ListenPeerUrls, []);

        void RequireDemand(bool demandsCertificate, Flag caFile, params Flag[] checks)
        {
            foreach (Flag check in checks)
            {
                Require(demandsCertificate || check.Text.Length == 0,
                    $"--{check.Name} would keep nobody out, because its port demands no certificates; add --{caFile.Name}");
            }
        }

        void RequireTls(Flag list, Flag<IReadOnlyList<EtcdUrl>> urls, IReadOnlyList<EtcdUrl> others) =>
            Require(list.Text.Length == 0 || !urls.IsSet || tls.Secret.IsUsed || urls.Value.Concat(others).Any(url => url.IsTls),
                $"--{list.Name} would keep nobody out, because its port has no TLS; use https in --{urls.Name}");
    }

    private void ValidateSecret()
    {
        (SecurityFlags tls, ClusterSecretFlags secret, JoinFlags join) =
            (options.Security, options.Security.Secret, options.Join);
        if (!secret.IsUsed)
        {
            // An empty value is probably a shell variable that was not set. Ignoring it would start the member without TLS and
            // authentication.
            Require(!secret.File.IsSet, "--cluster-secret is empty; give it the path of the file");
            foreach (Flag flag in (Flag[])[secret.Hosts, secret.CertLifetime, secret.AllowsHttp])
            {
                Require(flag.Text == flag.Definition.Default, $"--{flag.Name} needs --cluster-secret");
            }

            return;
        }

        Flag[] replaced =
        [
            tls.CertFile, tls.KeyFile, tls.ClientCertFile, tls.ClientKeyFile, tls.TrustedCaFile, tls.AutoTls,
            tls.ClientCertAllowedCn, tls.ClientCertAllowedHostname, tls.PeerCertFile, tls.PeerKeyFile, tls.PeerClientCertFile,
            tls.PeerClientKeyFile, tls.PeerTrustedCaFile, tls.PeerAutoTls, tls.PeerCertAllowedCn, tls.PeerCertAllowedHostname,
            join.CaCert, join.Cert, join.Key, join.InsecureSkipTlsVerify,
        ];
        string[] conflicts = [.. replaced.Where(flag => flag is Flag<bool> on ? on.Value : flag.Text.Length > 0)
            .Concat(((Flag<bool>[])[tls.ClientCertAuth, tls.PeerClientCertAuth]).Where(flag => flag.IsSet && !flag.Value))
            .Select(flag => $"--{flag.Name}")];
        Require(conflicts.Length == 0,
            $"--cluster-secret provides and requires all certificates; remove {string.Join(", ", conflicts)}");
        Require(secret.CertLifetime.Value >= TimeSpan.FromSeconds(3), "--cluster-secret-cert-lifetime must be at least 3s");

        string[] plain = [.. SelfIssuedTlsUrls.FlagsOf(options).Where(flag => flag.IsSet && flag.Value.Any(url => !url.IsTls))
            .Concat(((Flag[])[join.Endpoints, options.Clustering.InitialCluster])
                .Where(flag => flag.IsSet && flag.Text.Contains("http://", StringComparison.OrdinalIgnoreCase)))
            .Select(flag => $"--{flag.Name}")];
        Require(plain.Length == 0 || secret.AllowsHttp.Value, $"--cluster-secret needs https URLs in {string.Join(", ", plain)}. "
            + "While a running cluster moves to TLS, add --cluster-secret-allow-http");
    }

    private void Require(bool condition, string message, params Flag[] flags)
    {
        if (!condition)
        {
            throw new OptionsException(options.Locate(message, flags));
        }
    }
}
