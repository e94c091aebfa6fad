using Quorate.CommandLine;

namespace Quorate.Proxy.Hosting;

/// <summary>The flags of the gRPC proxy for the connections of its clients.</summary>
internal sealed class ListenOptions(FlagSet flags)
{
    public string Address { get; } = flags.Declare(Flag.Address("listen-addr", "127.0.0.1:23790",
        "host:port on which to listen for client connections"));

    public string MetricsUrl { get; } = flags.Declare(Flag.Address("metrics-addr", "",
        "additional URL on which to serve /metrics and /health"));

    public string DataDirectory { get; } = flags.Declare(Flag.Text("data-dir", "default.proxy",
        "directory in which --auto-tls stores its certificate and key"));

    public TimeSpan MinPingInterval { get; } = flags.Declare(Flag.Duration("grpc-keepalive-min-time", "5s",
        "minimum interval between the pings of a client; clients that ping more often are disconnected"));

    public TimeSpan PingInterval { get; } = flags.Declare(Flag.Duration("grpc-keepalive-interval", "2h0m0s",
        "idle time after which the proxy pings a client; 0 disables pings"));

    public TimeSpan PingTimeout { get; } = flags.Declare(Flag.Duration("grpc-keepalive-timeout", "20s",
        "time to wait for a client to respond to a ping before closing its connection; 0 disables pings"));

    public long MaxConcurrentStreams { get; } = flags.Declare(Flag.Integer("max-concurrent-streams", 4294967295,
        "maximum number of concurrent calls on each client connection"));

    public string CertFile { get; } = flags.Declare(Flag.Text("cert-file", "",
        "TLS server certificate file for client connections"));

    public string KeyFile { get; } = flags.Declare(Flag.Text("key-file", "", "private key file for --cert-file"));

    public bool AutoTls { get; } = flags.Declare(Flag.Boolean("auto-tls",
        "serve TLS with a generated self-signed certificate if --cert-file and --key-file are not set"));

    public string CrlFile { get; } = flags.Declare(Flag.Text("client-crl-file", "",
        "certificate revocation list file for client certificates"));

    public long SelfSignedYears { get; } = flags.Declare(Flag.Integer("self-signed-cert-validity", 1,
        "validity in years of the certificate that --auto-tls generates"));

    public IReadOnlyList<string> CipherSuites { get; } = flags.Declare(Flag.List("listen-cipher-suites", "",
        "comma-separated cipher suites that clients may use with TLS 1.2"));

    public string MinTlsVersion { get; } = flags.Declare(Flag.Text("tls-min-version", "",
        "minimum TLS version for client connections: TLS1.2 or TLS1.3"));

    public string MaxTlsVersion { get; } = flags.Declare(Flag.Text("tls-max-version", "",
        "maximum TLS version for client connections: TLS1.2 or TLS1.3"));
}
