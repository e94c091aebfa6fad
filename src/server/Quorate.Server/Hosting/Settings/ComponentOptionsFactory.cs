using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Text;
using Quorate.Diagnostics.Urls;
using Quorate.Http.Http2;
using Quorate.Protocol.Transport;
using Quorate.Replication;
using Quorate.Replication.Background;
using Quorate.Replication.Background.Compaction;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Api.Calls;
using Quorate.Server.Browser;
using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Settings;

/// <summary>Converts the flags into the options of the member, its API and its background tasks.</summary>
internal static class ComponentOptionsFactory
{
    /// <summary>
    /// A larger --max-request-bytes is lowered to this many bytes, which leaves room for the request's framing within the largest
    /// possible array.
    /// </summary>
    private const int LargestRequest = int.MaxValue - (1024 * 1024);

    public static MemberOptions ForMember(EtcdOptions options, bool isInitialized, EtcdLog log) => new()
    {
        Name = options.Name,
        DataDirectory = options.DataDirectory,
        WalDirectory = options.Member.WalDir.Value,
        FencesSiblings = options.Member.FenceSiblingDataDirs.Value,
        PeerUrls = options.Clustering.AdvertisePeerUrls.Texts,
        ClientUrls = options.Clustering.AdvertiseClientUrls.Texts,
        InitialCluster = InitialMembers(options, isInitialized),
        InitialClusterToken = options.Clustering.InitialClusterToken.Value,
        JoinsExisting = options.Clustering.JoinsExisting,
        ForceNewCluster = options.Unsafe.ForceNewCluster.Value,
        CompatVersion = options.CompatVersion,
        HeartbeatInterval = TimeSpan.FromMilliseconds(options.Member.HeartbeatInterval.Value),
        ElectionTimeout = TimeSpan.FromMilliseconds(options.Member.ElectionTimeout.Value),
        PreVote = options.Clustering.PreVote.Value,
        Zone = options.Clustering.Zone.Value.Trim(),
        LeaderPriority = options.Clustering.LeaderPriority.Value,
        InitialElectionTickAdvance = options.Member.InitialElectionTickAdvance.Value,
        StrictReconfigCheck = options.Clustering.StrictReconfigCheck.Value,
        MaxLearners = int.CreateSaturating(options.Features.MaxLearners.Value),
        ClusterWideSettings = SharedSettingsOf(options),
        DropsV2Keys = options.Clustering.DropsV2Keys,
        SnapshotCount = (ulong)options.Member.SnapshotCount.PositiveOrFallback,
        SnapshotCatchUpEntries = (ulong)options.Member.SnapshotCatchUpEntries.PositiveOrFallback,
        QuotaBackendBytes = options.QuotaBytes,
        MemoryBytes = options.Member.MemoryBytes.Value,
        MaxRequestBytes = (int)Math.Min(options.Member.MaxRequestBytes.Value, LargestRequest),
        MaxSnapshots = int.CreateSaturating(options.Member.MaxSnapshots.Value),
        MaxWals = int.CreateSaturating(options.Member.MaxWals.Value),
        BackendBatchInterval = options.Member.BackendBatchInterval.Value,
        BackendBatchLimit = int.CreateSaturating(options.Member.BackendBatchLimit.PositiveOrFallback),
        UnsafeNoSync = options.Unsafe.NoFsync.Value,
        FastLeaseKeepAlive = options.Gates.FastLeaseKeepAlive,
        LeaseCheckpoint = options.Gates.LeaseCheckpoint,
        LeaseCheckpointPersist = options.Gates.LeaseCheckpointPersist,
        PriorityRequest = options.Gates.PriorityRequest,
        CompactionBatchLimit = int.CreateSaturating(options.Features.CompactionBatchLimit.PositiveOrFallback),
        CompactionSleepInterval = options.Features.CompactionSleepInterval.Value is { Ticks: > 0 } pause ? pause
            : TimeSpan.MinValue,
        BootstrapDefragThresholdBytes =
            (long)int.CreateSaturating(options.Features.BootstrapDefragThresholdMegabytes.Value) << 20,
        DowngradeCheckInterval = options.Features.DowngradeCheckTime.PositiveOrFallback,
        DivergenceMode = options.Features.DivergenceCheck.Value switch
        {
            "warn" => DivergenceMode.Warn,
            "off" => DivergenceMode.Off,
            _ => DivergenceMode.Stop,
        },
        DivergenceInterval = options.Features.DivergenceCheckTime.PositiveOrFallback,
        BcryptCost = (int)(options.Auth.HasValidBcryptCost ? options.Auth.BcryptCost.Value : options.Auth.BcryptCost.Fallback),
        AuthToken = options.Auth.Token.Value,
        AuthTokenTtl = int.CreateSaturating(options.Auth.TokenTtl.Value),
        WarningApplyDuration = options.Logging.WarningApplyDuration.PositiveOrFallback,
        ResolveUrl = new HostNames(log).ResolveAsync,
        Metrics = new MemberMetrics(options.Monitoring.Metrics.Value == "extensive"),
        Log = log.Write,
        LogStepDuration = () => log.LineDuration,
    };

    public static JoinSettings ForJoin(EtcdOptions options) => new([.. options.UrlsToJoin.Select(url => url.Text)])
    {
        StaysLearner = options.Join.AsLearner.Value,
        Voters = int.CreateSaturating(options.Join.Voters.Value),
        ReplaceDeadAfter = options.Join.ReplaceDeadAfter.Value,
        FollowsClusterVersion = !options.Features.CompatVersion.IsSet,
        WaivedProtections = [.. ((Flag<bool>[])[options.Security.ClientCertAuth, options.Security.PeerClientCertAuth])
            .Where(flag => flag is { IsSet: true, Value: false }).Select(flag => flag.Name)],
    };

    public static ApiOptions ForApi(EtcdOptions options) => new()
    {
        MaxTxnOperations = int.CreateSaturating(options.Member.MaxTxnOps.Value),
        WatchProgressInterval =
            options.Features.WatchProgressNotifyInterval.PositiveOrFallback.AtLeast(FeatureFlags.MinWatchProgressInterval),
        ClientCertAuth = options.Security.ClientCertAuth.Value || options.Security.Secret.IsUsed,
        RequiresKnownUser = options.Security.Secret.IsUsed,
        MayHaveExternalCas = options.Security.MayHaveExternalCas,
        EnableGateway = options.Member.EnableGrpcGateway.Value,
        CorsOrigins = options.Security.Cors.Value,
        HostWhitelist = options.Security.HostWhitelist.Value,
        Console = options.Security.Console.Value switch
        {
            "read-only" => ConsoleMode.ReadOnly,
            var text => FlagValueParser.ToBoolean(text) ? ConsoleMode.On : ConsoleMode.Off,
        },
        LogsCalls = options.Logging.Level.Value.Equals("debug", StringComparison.OrdinalIgnoreCase),
        SlowCall = options.Logging.WarningUnaryRequestDuration.PositiveOrFallback,
        Http2 = Http2Limits.Of(
            options.Member.MaxConcurrentStreams.Value,
            options.Member.GrpcKeepAliveMinTime.Value,
            options.Member.GrpcKeepAliveInterval.Value,
            options.Member.GrpcKeepAliveTimeout.Value) with
        {
            // etcd limits no pings on a TLS port that also serves HTTP (spec 03 §9). Here an operator can still ask for it.
            AllowsPingsWithTls = options.Member is
            { ListenClientHttpUrls.Value.Count: 0, GrpcKeepAliveMinTime: { IsSet: false } or { Value.Ticks: <= 0 } },
        },
        StopOnDefrag = options.Gates.StopGrpcServiceOnDefrag,
    };

    public static OperationsOptions ForBackgroundTasks(EtcdOptions options) => new()
    {
        Retention = Retention(options),
        InitialCorruptionCheck = options.Gates.InitialCorruptCheck,
        CorruptionCheckInterval = options.Features.CorruptCheckTime.Value,
        CompactionHashInterval = options.Features.CompactHashCheckTime.Value,
        CompactionHashAlarm = options.Gates.CompactHashCheck,
    };

    /// <exception cref="FormatException">--auto-compaction-retention is malformed.</exception>
    public static CompactionRetention Retention(EtcdOptions options) =>
        CompactionRetention.Parse(options.Clustering.AutoCompactionMode.Value, options.Clustering.AutoCompactionRetention.Value);

    private static ClusterWideSettings SharedSettingsOf(EtcdOptions options)
    {
        SecurityFlags security = options.Security;
        CompactionRetention kept = Retention(options);
        string retention = kept.Period > TimeSpan.Zero ? GoDuration.Format(kept.Period) : $"{Math.Max(kept.Revisions, 0)}";
        return new(string.Join(' ',
            $"{options.Clustering.AutoCompactionRetention.Name}={retention}",
            $"{options.Logging.AuditLog.Name}={(options.Logging.AuditLog.Value is { Length: > 0 } ? "on" : "off")}",
            Protection(security.ClientCertAuth, security.DemandsClientCertificate,
                [.. options.ClientListenUrls, .. options.Member.ListenClientHttpUrls.Value]),
            Protection(security.PeerClientCertAuth, security.DemandsPeerCertificate, options.PeerListenUrls),
            Number(options.Features.MaxLearners), Number(options.Member.MaxRequestBytes), Number(options.Member.MaxTxnOps)));

        static string Number<T>(Flag<T> flag) => FormattableString.Invariant($"{flag.Name}={flag.Value}");

        // A port counts as protected even if it has an additional listener without TLS, as long as only this host can reach that
        // listener.
        static string Protection(Flag<bool> flag, bool demandsCertificate, IReadOnlyList<EtcdUrl> urls) =>
            demandsCertificate && urls.Any(url => url.IsTls)
            && urls.All(url => url.IsTls || url.IsUnix || LoopbackUrls.AreOnLoopback([url.Text]))
                ? $"{flag.Name}=true"
                : $"{flag.Name}=false";
    }

    /// <summary>
    /// Parses --initial-cluster. A malformed value yields an empty list if the member already has a write-ahead log
    /// (<paramref name="isInitialized"/>), because only the first start needs the value.
    /// </summary>
    private static IReadOnlyList<(string Name, IReadOnlyList<string> PeerUrls)> InitialMembers(
        EtcdOptions options, bool isInitialized)
    {
        try
        {
            return InitialCluster.Parse(options.InitialCluster);
        }
        catch (OptionsException error)
        {
            if (isInitialized)
            {
                return [];
            }

            throw new OptionsException($"error setting up initial cluster: {error.Message}") { Remedy = error.Remedy };
        }
    }
}
