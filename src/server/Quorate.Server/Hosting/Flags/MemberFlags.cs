using Quorate.Protocol.GoSyntax;
using Quorate.Protocol.Transport;

namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags for the storage, listeners, timeouts and limits of one member.</summary>
internal sealed class MemberFlags(FlagReader flags)
{
    /// <summary>
    /// The lower limit of <see cref="RaftReadTimeout"/> and <see cref="RaftWriteTimeout"/>. Shorter values are raised to it.
    /// </summary>
    public static readonly TimeSpan MinRaftTimeout = TimeSpan.FromSeconds(5);

    public Flag<string> Name { get; } = flags.Text("name", "default",
        "Name of this member. It must match its name in --initial-cluster.");

    public Flag<string> DataDir { get; } = flags.Text("data-dir", "",
        "Directory for the member's data. If empty, it is ${name}.etcd.");

    public Flag<string> WalDir { get; } = flags.Text("wal-dir", "",
        "Directory for the write-ahead log, to put it on a separate disk. If empty, the log is in the data directory.");

    public Flag<bool> FenceSiblingDataDirs { get; } = flags.OnlyInQuorate.Boolean("fence-sibling-data-dirs", "false",
        "Once the member has started, keep the data directories that it used before, in the same parent directory, from starting "
        + "again. Use it only if no other member has its data there. Only Quorate has this flag.");

    public Flag<long> SnapshotCount { get; } = flags.Unsigned("snapshot-count", "10000",
        "Number of applied log entries after which a snapshot is written to disk. A snapshot is also written after 128 MB of "
        + "entries, or sooner if memory is small.");

    public Flag<long> SnapshotCatchUpEntries { get; } = flags.Unsigned("snapshot-catchup-entries", "5000",
        "Number of applied log entries to keep in memory, so that slow followers can catch up without a snapshot. Fewer may "
        + "be kept if all members have them or memory is short, and more if a follower lags and the database is large.");

    public Flag<long> HeartbeatInterval { get; } = flags.Unsigned("heartbeat-interval", "100", IntegerFlagUnit.Milliseconds,
        "Time between the leader's heartbeats, in milliseconds.");

    public Flag<long> ElectionTimeout { get; } = flags.Unsigned("election-timeout", "1000", IntegerFlagUnit.Milliseconds,
        "Time that a follower waits for a heartbeat before it starts an election, in milliseconds. Each wait is random, up "
        + "to twice as long, and ends early if the leader's process is known to have stopped.");

    public Flag<bool> InitialElectionTickAdvance { get; } = flags.Boolean("initial-election-tick-advance", "true",
        "Shorten the first election timeout after startup, so that a leader is elected sooner.");

    public Flag<IReadOnlyList<EtcdUrl>> ListenPeerUrls { get; } = flags.Urls("listen-peer-urls", "http://localhost:2380",
        "URLs on which to listen for connections from other members. With --join, the member chooses the default.");

    public Flag<IReadOnlyList<EtcdUrl>> ListenClientUrls { get; } = flags.Urls("listen-client-urls", "http://localhost:2379",
        "URLs on which to listen for clients. These URLs serve both gRPC and HTTP, or only gRPC if --listen-client-http-urls "
        + "is set. With --join, the member chooses the default.");

    public Flag<IReadOnlyList<EtcdUrl>> ListenClientHttpUrls { get; } = flags.Urls("listen-client-http-urls", "",
        "URLs on which to listen for HTTP clients only. If set, --listen-client-urls serves only gRPC.");

    public Flag<long> MaxSnapshots { get; } = flags.Unsigned("max-snapshots", "5",
        "Maximum number of snapshot files to keep; 0 keeps all. Deprecated in 3.6, to be removed in 3.8.");

    public Flag<long> MaxWals { get; } = flags.Unsigned("max-wals", "5",
        "Maximum number of write-ahead log files to keep; 0 keeps all. Files that are still needed are never deleted.");

    public Flag<bool> MemoryMlock { get; } = flags.Boolean("memory-mlock", "false",
        "Lock the process's memory, including the database pages that it has read, so that it is not swapped out. It needs "
        + "Linux, and root or 'ulimit -l unlimited'.");

    public Flag<long> QuotaBackendBytes { get; } = flags.Integer("quota-backend-bytes", "0", IntegerFlagUnit.Bytes,
        "Database size in bytes at which the member raises the NOSPACE alarm and rejects writes. 0 means a quarter of the disk's "
        + "size, but at least 2 GiB and at most 8 GiB. A negative value disables the quota.");

    public Flag<string> BackendFreelistType { get; } = flags.Text("backend-bbolt-freelist-type", "",
        "Has no effect. It is accepted for compatibility with etcd.");

    public Flag<TimeSpan> BackendBatchInterval { get; } = flags.Duration("backend-batch-interval", "0",
        "Time after which applied changes are committed to the database file. 0 means 100ms, or up to 2s during a steady "
        + "trickle of writes. Acknowledged writes are in the WAL either way.");

    public Flag<long> BackendBatchLimit { get; } = flags.Integer("backend-batch-limit", "0",
        "Number of applied changes that triggers a commit to the database file.",
        zeroMeans: "10000");

    public Flag<long> MaxTxnOps { get; } = flags.Unsigned("max-txn-ops", "128",
        "Maximum number of comparisons in a transaction, and of operations in each of its branches.");

    public Flag<long> MaxRequestBytes { get; } = flags.Unsigned("max-request-bytes", "1572864", IntegerFlagUnit.Bytes,
        "Maximum size of a write request, in bytes. A read request may be 512 KiB larger.");

    public Flag<long> MemoryBytes { get; } = flags.OnlyInQuorate.Unsigned("memory-bytes", "0", IntegerFlagUnit.Bytes,
        "Memory in bytes by which the member sizes its buffers for clients and for the log. It is not a hard limit. 0 means the "
        + "memory of the container or host. Only Quorate has this flag.");

    public Flag<long> MaxConcurrentStreams { get; } = flags.Unsigned("max-concurrent-streams", "4294967295",
        "Maximum number of HTTP/2 streams that each client connection may have open at the same time.",
        validate: FlagValueParser.GetUInt32Error);

    public Flag<TimeSpan> GrpcKeepAliveMinTime { get; } = flags.Duration("grpc-keepalive-min-time", "5s",
        "Minimum time between a client's keepalive pings. Clients that keep pinging more often, or without an open call, are "
        + "disconnected. With TLS and without --listen-client-http-urls, it applies only if it is set.");

    public Flag<TimeSpan> GrpcKeepAliveInterval { get; } = flags.Duration("grpc-keepalive-interval", "2h",
        "Time after which the server pings an idle client connection to check that it is alive. The minimum is 1s; 0 disables "
        + "these pings.");

    public Flag<TimeSpan> GrpcKeepAliveTimeout { get; } = flags.Duration("grpc-keepalive-timeout", "20s",
        "Close a client's connection if the client does not respond to a keepalive ping within this time; 0 disables keepalive "
        + "pings.");

    public Flag<bool> SocketReusePort { get; } = flags.Boolean("socket-reuse-port", "false",
        "Set SO_REUSEPORT on the listeners, so that several processes can listen on the same port.",
        key: "socket-options.reuse-port");

    public Flag<bool> SocketReuseAddress { get; } = flags.Boolean("socket-reuse-address", "false",
        "Has no effect: SO_REUSEADDR is always set, so a restarted member can bind its ports at once.",
        key: "socket-options.reuse-address");

    public Flag<bool> EnableGrpcGateway { get; } = flags.Boolean("enable-grpc-gateway", "true",
        "Also serve the API as JSON over HTTP, under /v3/.");

    public Flag<TimeSpan> RaftReadTimeout { get; } = flags.Duration("raft-read-timeout", "5s",
        "Close a connection to a peer if nothing is received on it for this long. The minimum is 5s.",
        key: FlagReader.NoKey);

    public Flag<TimeSpan> RaftWriteTimeout { get; } = flags.Duration("raft-write-timeout", "5s",
        "Close a connection to a peer if sent data is not acknowledged for this long. The minimum is 5s. Linux only.",
        key: FlagReader.NoKey);

    public Flag<string> ConfigFile { get; } = flags.Text("config-file", "",
        "Path of a YAML configuration file. If set, other flags and their variables are ignored, but one that restricts "
        + "access is an error unless the file has that restriction too.",
        key: FlagReader.NoKey);

    public Flag<bool> Version { get; } = flags.Boolean("version", "false",
        "Print the version and exit.",
        key: FlagReader.NoKey);
}
