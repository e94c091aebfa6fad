using Quorate.Proxy.Commands;

namespace Quorate.Proxy.Hosting;

/// <summary>The flags of the gRPC proxy for its connections to the members.</summary>
internal sealed class UpstreamFlags(FlagReader flags)
{
    public Lazy<IReadOnlyList<string>> Endpoints { get; } = flags.Endpoints("endpoints", "127.0.0.1:2379",
        "comma-separated client URLs of the etcd members");

    public TimeSpan SyncInterval { get; } = flags.Duration("endpoints-auto-sync-interval", "0s",
        "interval at which to update the endpoints from the cluster's member list; 0 disables updates");

    public long MaxSendBytes { get; } = flags.Bytes("max-send-bytes", "1572864",
        "maximum size in bytes of a request sent to a member");

    public long MaxReceiveBytes { get; } = flags.Bytes("max-recv-bytes", "2147483647",
        "maximum size in bytes of a response received from a member");

    public TimeSpan PingInterval { get; } = flags.Duration("dial-keepalive-time", "0s",
        "idle time after which the proxy pings a member, at least 10s; 0 disables pings");

    public TimeSpan PingTimeout { get; } = flags.Duration("dial-keepalive-timeout", "20s",
        "time to wait for a member to respond to a ping before closing the connection, at least 1s");

    public bool PingsWhenIdle { get; } = flags.Boolean("permit-without-stream", "ping members even when no call is in progress");

    public string CertFile { get; } = flags.Text("cert", "",
        "TLS client certificate file for connections to the members; its common name must be empty");

    public string KeyFile { get; } = flags.Text("key", "", "private key file for --cert");

    public string CaFile { get; } = flags.Text("cacert", "", "CA file for verifying the members' certificates");

    public bool SkipsVerification { get; } = flags.Boolean("insecure-skip-tls-verify",
        "do not verify the members' certificates (insecure; for testing only)");

    public bool NeverReadsBackwards { get; } = flags.Boolean("experimental-serializable-ordering",
        "never serve a serializable read with a revision older than one that this proxy has already returned");
}
