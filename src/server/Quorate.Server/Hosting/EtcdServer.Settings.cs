using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using Quorate.Http.Http2;
using Quorate.Http.Listening;
using Quorate.Http.Tls;
using Quorate.Server.Api;
using Quorate.Server.Browser;
using Quorate.Server.Logging;
using Quorate.Server.Operations;
using Quorate.Server.Operations.Compaction;
using Quorate.Server.Peers;
using Quorate.Server.Replication;
using Quorate.Server.Security;
using Quorate.Transport.Tls;

namespace Quorate.Server.Hosting;

/// <summary>Converts the settings into the options of the server's parts.</summary>
public sealed partial class EtcdServer
{
    private static readonly TimeSpan s_leastPeerTimeout = TimeSpan.FromSeconds(5);

    private static MemberOptions ToMemberOptions(EtcdOptions options, bool isInitialized, EtcdLog log) => new()
    {
        Name = options.Name,
        DataDirectory = options.DataDirectory,
        WalDirectory = options.Text("wal-dir"),
        PeerUrls = [.. options.Urls("initial-advertise-peer-urls").Select(url => url.Text)],
        ClientUrls = [.. options.Urls("advertise-client-urls").Select(url => url.Text)],
        InitialCluster = InitialMembers(options, isInitialized),
        InitialClusterToken = options.Text("initial-cluster-token"),
        JoinsExisting = options.Text("initial-cluster-state") == "existing",
        ForceNewCluster = options.Boolean("force-new-cluster"),
        CompatVersion = options.CompatVersion,
        HeartbeatInterval = TimeSpan.FromMilliseconds(options.Integer("heartbeat-interval")),
        ElectionTimeout = TimeSpan.FromMilliseconds(options.Integer("election-timeout")),
        PreVote = options.Boolean("pre-vote"),
        InitialElectionTickAdvance = options.Boolean("initial-election-tick-advance"),
        StrictReconfigCheck = options.Boolean("strict-reconfig-check"),
        MaxLearners = (int)options.Integer("max-learners"),
        SnapshotCount = options.Integer("snapshot-count") is > 0 and long count ? (ulong)count : 10_000,
        SnapshotCatchUpEntries = options.Integer("snapshot-catchup-entries") is > 0 and long catchUp ? (ulong)catchUp : 5_000,
        QuotaBackendBytes = options.QuotaBytes,
        MaxRequestBytes = (int)options.Integer("max-request-bytes"),
        MaxSnapshots = (int)options.Integer("max-snapshots"),
        MaxWals = (int)options.Integer("max-wals"),
        BackendBatchInterval = options.Duration("backend-batch-interval", TimeSpan.FromMilliseconds(100)),
        BackendBatchLimit = options.Integer("backend-batch-limit") is > 0 and long limit ? (int)limit : 10_000,
        UnsafeNoSync = options.Boolean("unsafe-no-fsync"),
        LeaseCheckpoint = options.Gates.IsEnabled("LeaseCheckpoint"),
        LeaseCheckpointPersist = options.Gates.IsEnabled("LeaseCheckpointPersist"),
        PriorityRequest = options.Gates.IsEnabled("PriorityRequest"),
        CompactionBatchLimit = options.Integer("compaction-batch-limit") is > 0 and long batch ? (int)batch : 1000,
        CompactionSleepInterval = options.Duration("compaction-sleep-interval", TimeSpan.FromMilliseconds(10)),
        BootstrapDefragThresholdBytes = options.Integer("bootstrap-defrag-threshold-megabytes") * 1024 * 1024,
        DowngradeCheckInterval = options.Duration("downgrade-check-time", TimeSpan.FromSeconds(5)),
        BcryptCost = options.Integer("bcrypt-cost") is >= 4 and <= 31 and long cost ? (int)cost : 10,
        AuthToken = options.Text("auth-token"),
        AuthTokenTtl = (int)options.Integer("auth-token-ttl"),
        WarningApplyDuration = options.Duration("warning-apply-duration", TimeSpan.FromMilliseconds(100)),
        ResolveUrl = new HostNames(log).ResolveAsync,
        Metrics = new MemberMetrics(options.Text("metrics") == "extensive"),
        Log = log.Write,
        LogStepDuration = () => log.LineDuration,
    };

    /// <summary>
    /// Parses --initial-cluster. Errors are ignored if the member already has a log, because it does not need the value.
    /// </summary>
    private static IReadOnlyList<(string Name, IReadOnlyList<string> PeerUrls)> InitialMembers(EtcdOptions options,
        bool isInitialized)
    {
        try
        {
            return EtcdOptions.ParseCluster(options.InitialCluster);
        }
        catch (OptionsException error)
        {
            return isInitialized ? [] : throw new OptionsException($"error setting up initial cluster: {error.Message}");
        }
    }

    private static ApiOptions ToApiOptions(EtcdOptions options) => new()
    {
        MaxTxnOperations = (int)options.Integer("max-txn-ops"),
        WatchProgressInterval =
            options.Duration("watch-progress-notify-interval", TimeSpan.FromMinutes(10)) is { TotalMilliseconds: >= 100 } interval
            ? interval
            : TimeSpan.FromMilliseconds(100),
        ClientCertAuth = options.Boolean("client-cert-auth"),
        EnableGateway = options.Boolean("enable-grpc-gateway"),
        CorsOrigins = options.List("cors"),
        HostWhitelist = options.List("host-whitelist"),
        Console = options.Text("console") switch
        {
            "read-only" => ConsoleMode.ReadOnly,
            var text => FlagDefinition.TryBoolean(text, out bool isOn) && isOn ? ConsoleMode.On : ConsoleMode.Off,
        },
        LogsCalls = options.Text("log-level").Equals("debug", StringComparison.OrdinalIgnoreCase),
        SlowCall = options.Duration("warning-unary-request-duration", TimeSpan.FromMilliseconds(300)),
        Http2 = Http2Limits.Of(options.Integer("max-concurrent-streams"), options.Duration("grpc-keepalive-min-time"),
            options.Duration("grpc-keepalive-interval"), options.Duration("grpc-keepalive-timeout")),
        StopOnDefrag = options.Gates.IsEnabled("StopGRPCServiceOnDefrag"),
    };

    private static OperationsOptions ToOperationsOptions(EtcdOptions options) => new()
    {
        Retention = CompactionRetention.Parse(options.Text("auto-compaction-mode"), options.Text("auto-compaction-retention")),
        InitialCorruptionCheck = options.Gates.IsEnabled("InitialCorruptCheck"),
        CorruptionCheckInterval = options.Duration("corrupt-check-time"),
        CompactionHashInterval = options.Duration("compact-hash-check-time"),
        CompactionHashAlarm = options.Gates.IsEnabled("CompactHashCheck"),
    };

    private static TlsFiles ClientTls(EtcdOptions options, EtcdLog log)
    {
        (string certFile, string keyFile) = OwnPair(options, "", ["listen-client-urls", "listen-client-http-urls"], log);
        return new TlsFiles
        {
            CertFile = certFile,
            KeyFile = keyFile,
            ClientCertFile = options.Text("client-cert-file"),
            ClientKeyFile = options.Text("client-key-file"),
            TrustedCaFile = options.Text("trusted-ca-file"),
            ClientCertAuth = options.Boolean("client-cert-auth"),
            CrlFile = options.Text("client-crl-file"),
            AllowedNames = options.List("client-cert-allowed-cn"),
            AllowedHostnames = options.List("client-cert-allowed-hostname"),
            CipherSuites = options.List("cipher-suites"),
            Protocols = Protocols(options),
        };
    }

    private static TlsFiles PeerTls(EtcdOptions options, EtcdLog log)
    {
        (string certFile, string keyFile) = OwnPair(options, "peer-", ["listen-peer-urls"], log);
        bool isAutomatic = options.Boolean("peer-auto-tls") && certFile != options.Text("peer-cert-file");
        return new TlsFiles
        {
            CertFile = certFile,
            KeyFile = keyFile,
            ClientCertFile = options.Text("peer-client-cert-file"),
            ClientKeyFile = options.Text("peer-client-key-file"),
            TrustedCaFile = options.Text("peer-trusted-ca-file"),
            ClientCertAuth = options.Boolean("peer-client-cert-auth"),
            CrlFile = options.Text("peer-crl-file"),
            AllowedNames = options.List("peer-cert-allowed-cn"),
            AllowedHostnames = options.List("peer-cert-allowed-hostname"),
            CipherSuites = options.List("cipher-suites"),
            Protocols = Protocols(options),
            SkipsAddressCheck = options.Boolean("peer-skip-client-san-verification"),
            TrustsAnyServer = isAutomatic,
            ServerName = options.Text("peer-trusted-ca-file").Length == 0 ? options.Text("discovery-srv") : "",
        };
    }

    /// <summary>
    /// Returns the configured certificate and key, or self-signed ones that the member creates for its listening addresses.
    /// </summary>
    private static (string CertFile, string KeyFile) OwnPair(EtcdOptions options, string prefix, string[] listeners, EtcdLog log)
    {
        string certFile = options.Text($"{prefix}cert-file"), keyFile = options.Text($"{prefix}key-file");
        if (!options.Boolean($"{prefix}auto-tls"))
        {
            return (certFile, keyFile);
        }

        string side = prefix.Length > 0 ? "peer" : "client";
        if (certFile.Length > 0 || keyFile.Length > 0)
        {
            log.Warn($"ignoring {side} auto TLS since certs given");
            return (certFile, keyFile);
        }

        try
        {
            IEnumerable<string> hosts = listeners.SelectMany(options.Urls).Where(url => !url.IsUnix).Select(url => url.Host);
            return SelfSignedCertificate.Ensure(Path.Combine(options.DataDirectory, "fixtures", side), hosts,
                options.Integer("self-signed-cert-validity"), log);
        }
        catch (IOException error)
        {
            throw new StartException($"failed to get {side} self-signed certs", ("error", error.Message));
        }
    }

    private static SslProtocols Protocols(EtcdOptions options) =>
        (options.Text("tls-min-version") == "TLS1.3" ? SslProtocols.None : SslProtocols.Tls12)
        | (options.Text("tls-max-version") == "TLS1.2" ? SslProtocols.None : SslProtocols.Tls13);

    /// <summary>Creates the transport for connections to other members.</summary>
    private static PeerTransport CreateTransport(TlsFiles tls, EtcdOptions options, EtcdLog log)
    {
        var refusals = new RefusedServers(log);
        var handler = new SocketsHttpHandler
        {
            ConnectTimeout = TimeSpan.FromSeconds(1) + TimeSpan.FromMilliseconds(options.Integer("election-timeout")),
            PooledConnectionIdleTimeout = TimeSpan.FromSeconds(4),
            MaxConnectionsPerServer = 1024,
            UseCookies = false,

            // Ignore proxies from the environment: members must connect directly.
            UseProxy = false,
        };
        TimeSpan patience = AtLeast(s_leastPeerTimeout, options, "raft-write-timeout");
        TlsClient client = tls.CreateClient(refusals.LogRejected, refusals.LogRefused);
        handler.ConnectCallback = async (context, cancellation) =>
        {
            Stream connection = await ConnectAsync(options.LocalAddress, context.DnsEndPoint, patience, cancellation)
                .ConfigureAwait(false);
            return context.InitialRequestMessage.RequestUri!.Scheme == Uri.UriSchemeHttps
                ? await client.ConnectAsync(connection, context.DnsEndPoint.Host, cancellation).ConfigureAwait(false)
                : connection;
        };
        return new PeerTransport(handler, TimeProvider.System)
        {
            ReadTimeout = AtLeast(s_leastPeerTimeout, options, "raft-read-timeout"),
            Sockets = { Tls = client },
        };
    }

    private static TimeSpan AtLeast(TimeSpan least, EtcdOptions options, string name) => options.Duration(name) is var given
        && given > least ? given : least;

    /// <param name="local">The source address; null lets the system choose.</param>
    /// <param name="patience">How long sent data may stay unacknowledged before the connection is closed.</param>
    private static async ValueTask<Stream> ConnectAsync(IPAddress? local, DnsEndPoint place, TimeSpan patience,
        CancellationToken cancellation)
    {
        Socket socket = local is null
            ? new(SocketType.Stream, ProtocolType.Tcp) : new(local.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        socket.NoDelay = true;
        try
        {
            ListenerSockets.LimitSilence(socket, patience);
            if (local is not null)
            {
                socket.Bind(new IPEndPoint(local, 0));
            }

            await socket.ConnectAsync(place, cancellation).ConfigureAwait(false);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
