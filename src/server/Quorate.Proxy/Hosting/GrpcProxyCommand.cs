using Quorate.CommandLine;
using Quorate.Diagnostics.Systemd;
using Quorate.Proxy.Commands;
using Quorate.Server.Logging;

namespace Quorate.Proxy.Hosting;

/// <summary>
/// The command "etcd grpc-proxy start": serves clients in place of the members, and combines their watches and lease renewals to
/// reduce the load (spec 06 §19).
/// </summary>
internal static class GrpcProxyCommand
{
    public static SubCommand Command { get; } = new("grpc-proxy", "start the grpc proxy", Flags, StartAsync);

    private static FlagSet Flags() => new FlagSet()
        .Add("listen-addr", FlagSet.Kind.Text, "127.0.0.1:23790", "host:port on which to listen for client connections")
        .Add("endpoints", FlagSet.Kind.Endpoints, "127.0.0.1:2379", "comma-separated client URLs of the etcd members")
        .Add("endpoints-auto-sync-interval", FlagSet.Kind.Duration, "0s",
            "interval at which to update the endpoints from the cluster's member list; 0 disables updates")
        .Add(DiscoveryFlags.All)
        .Add("metrics-addr", FlagSet.Kind.Text, "", "additional URL on which to serve /metrics and /health")
        .Add("advertise-client-url", FlagSet.Kind.Text, "127.0.0.1:23790",
            "address of this proxy that is registered and shown in the member list")
        .Add("resolver-prefix", FlagSet.Kind.Text, "",
            "key prefix under which the proxy registers its address in etcd; requires --resolver-ttl")
        .Add("resolver-ttl", FlagSet.Kind.Integer, "0",
            "TTL in seconds of the lease of the proxy's registration; requires --resolver-prefix")
        .Add("namespace", FlagSet.Kind.Text, "",
            "prefix that is added to all keys in requests and removed from them in responses")
        .Add("data-dir", FlagSet.Kind.Text, "default.proxy", "directory in which --auto-tls stores its certificate and key")
        .Add("enable-pprof", FlagSet.Kind.Boolean, "false", "serve diagnostic pages about the process under /debug/pprof/")
        .Add("max-send-bytes", FlagSet.Kind.Integer, "1572864", "maximum size in bytes of a request sent to a member")
        .Add("max-recv-bytes", FlagSet.Kind.Integer, "2147483647", "maximum size in bytes of a response received from a member")
        .Add("grpc-keepalive-min-time", FlagSet.Kind.Duration, "5s",
            "minimum interval between the pings of a client; clients that ping more often are disconnected")
        .Add("grpc-keepalive-interval", FlagSet.Kind.Duration, "2h0m0s",
            "idle time after which the proxy pings a client; 0 disables pings")
        .Add("grpc-keepalive-timeout", FlagSet.Kind.Duration, "20s",
            "time to wait for a client to answer a ping before closing its connection; 0 disables pings")
        .Add("dial-keepalive-time", FlagSet.Kind.Duration, "0s",
            "idle time after which the proxy pings a member, at least 10s; 0 disables pings")
        .Add("dial-keepalive-timeout", FlagSet.Kind.Duration, "20s",
            "time to wait for a member to answer a ping before closing the connection, at least 1s")
        .Add("permit-without-stream", FlagSet.Kind.Boolean, "false", "ping members even when no call is in progress")
        .Add("cert", FlagSet.Kind.Text, "",
            "TLS client certificate file for connections to the members; its common name must be empty")
        .Add("key", FlagSet.Kind.Text, "", "private key file for --cert")
        .Add("cacert", FlagSet.Kind.Text, "", "CA file for verifying the members' certificates")
        .Add("insecure-skip-tls-verify", FlagSet.Kind.Boolean, "false",
            "do not verify the members' certificates (insecure; for testing only)")
        .Add("cert-file", FlagSet.Kind.Text, "", "TLS server certificate file for client connections")
        .Add("key-file", FlagSet.Kind.Text, "", "private key file for --cert-file")
        .Add("auto-tls", FlagSet.Kind.Boolean, "false",
            "serve TLS with a generated self-signed certificate if --cert-file and --key-file are not set")
        .Add("client-crl-file", FlagSet.Kind.Text, "", "certificate revocation list file for client certificates")
        .Add("self-signed-cert-validity", FlagSet.Kind.Integer, "1",
            "validity in years of the certificate that --auto-tls generates")
        .Add("listen-cipher-suites", FlagSet.Kind.List, "", "comma-separated cipher suites that clients may use with TLS 1.2")
        .Add("tls-min-version", FlagSet.Kind.Text, "", "minimum TLS version for client connections: TLS1.2 or TLS1.3")
        .Add("tls-max-version", FlagSet.Kind.Text, "", "maximum TLS version for client connections: TLS1.2 or TLS1.3")
        .Add("max-concurrent-streams", FlagSet.Kind.Integer, "4294967295",
            "maximum number of concurrent calls on each client connection")
        .Add("experimental-serializable-ordering", FlagSet.Kind.Boolean, "false",
            "never answer a serializable read with a revision older than one that this proxy has already returned")
        .Add("experimental-leasing-prefix", FlagSet.Kind.Text, "", "not supported; the proxy refuses to start if it is set")
        .Add("experimental-enable-grpc-logging", FlagSet.Kind.Boolean, "false", "log the start and the end of each gRPC call")
        .Add("debug", FlagSet.Kind.Boolean, "false", "enable debug-level logging");

    private static async Task<int> StartAsync(FlagSet flags, IReadOnlyList<string> arguments)
    {
        const long MaxLeaseSeconds = 9_000_000_000;
        long ttl = flags.Integer("resolver-ttl");
        string prefix = flags.Text("resolver-prefix");
        if (ttl is < -MaxLeaseSeconds or > MaxLeaseSeconds || (prefix.Length > 0 && ttl < 1))
        {
            throw new CommandException(ExitCodes.Error, $"invalid resolver-ttl {ttl}");
        }

        if (prefix.Length == 0 && ttl > 0)
        {
            throw new CommandException(ExitCodes.Error, "invalid resolver-prefix \"\"");
        }

        if (flags.Text("experimental-leasing-prefix").Length > 0)
        {
            throw new CommandException(ExitCodes.Error,
                "--experimental-leasing-prefix is not supported: reads with a quorum always ask the members");
        }

        using var log = new EtcdLog(flags.Boolean("debug") ? LogLevel.Debug : LogLevel.Info, ["default"], isConsole: false,
            TimeProvider.System);
        using var ending = new TerminationSignal();
        await using ProxyServer server = await ProxyServer.StartAsync(flags, log, ending.Token).ConfigureAwait(false);
        log.Info("started gRPC proxy", ("address", flags.Text("listen-addr")));
        InitDaemon.Notify(log);
        await Task.Delay(Timeout.Infinite, ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return ending.ExitCode;
    }
}
