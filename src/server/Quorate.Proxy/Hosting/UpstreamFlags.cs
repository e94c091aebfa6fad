using Quorate.CommandLine;
using Quorate.Proxy.Commands;

namespace Quorate.Proxy.Hosting;

/// <summary>The flags of the gRPC proxy for its connections to the members.</summary>
internal sealed class UpstreamFlags(FlagSet flags)
{
    private static readonly Flag<IReadOnlyList<string>> s_endpoints = Flag.Endpoints("endpoints", "127.0.0.1:2379",
        "comma-separated client URLs of the etcd members");

    private readonly FlagSet _flags = flags.Add(s_endpoints);

    /// <summary>They are validated only when they are read, because DNS discovery can replace them.</summary>
    public IReadOnlyList<string> Endpoints => Following.EndpointProfile?.Endpoints ?? _flags.Get(s_endpoints);

    public FollowingOptions Following { get; } = new(flags);

    public TimeSpan SyncInterval { get; } = flags.Declare(Flag.Duration("endpoints-auto-sync-interval", "0s",
        "interval at which to update the endpoints from the cluster's member list; 0 disables updates"));

    public long MaxSendBytes { get; } = flags.Declare(Flag.Bytes("max-send-bytes", 1572864,
        "maximum size in bytes of a request sent to a member"));

    public long MaxReceiveBytes { get; } = flags.Declare(Flag.Bytes("max-recv-bytes", 2147483647,
        "maximum size in bytes of a response received from a member"));

    public TimeSpan PingInterval { get; } = flags.Declare(Flag.Duration("dial-keepalive-time", "0s",
        "idle time after which the proxy pings a member, at least 10s; 0 disables pings"));

    public TimeSpan PingTimeout { get; } = flags.Declare(Flag.Duration("dial-keepalive-timeout", "20s",
        "time to wait for a member to respond to a ping before closing the connection, at least 1s"));

    public bool PingsWhenIdle { get; } = flags.Declare(Flag.Boolean("permit-without-stream",
        "ping members even when no call is in progress"));

    public string CertFile { get; } = flags.Declare(Flag.Text("cert", "",
        "TLS client certificate file for connections to the members; its common name must be empty"));

    public string KeyFile { get; } = flags.Declare(Flag.Text("key", "", "private key file for --cert"));

    public string CaFile { get; } = flags.Declare(Flag.Text("cacert", "", "CA file for verifying the members' certificates"));

    public bool SkipsVerification { get; } = flags.Declare(Flag.Boolean("insecure-skip-tls-verify",
        "do not verify the members' certificates (insecure; for testing only)"));

    public bool NeverReadsBackwards { get; } = flags.Declare(Flag.Boolean("experimental-serializable-ordering",
        "never serve a serializable read with a revision older than one that this proxy has already returned"));
}
