using Quorate.CommandLine;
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
        .Add("listen-addr", FlagSet.Kind.Text, "127.0.0.1:23790", "address to serve clients at")
        .Add("endpoints", FlagSet.Kind.Endpoints, "127.0.0.1:2379", "client URLs of the members, separated by commas")
        .Add("endpoints-auto-sync-interval", FlagSet.Kind.Duration, "0s", "time between questions for the members' client URLs")
        .Add(DiscoveryFlags.All)
        .Add("metrics-addr", FlagSet.Kind.Text, "", "URL to serve metrics and health at too")
        .Add("advertise-client-url", FlagSet.Kind.Text, "127.0.0.1:23790", "address that clients are told of")
        .Add("resolver-prefix", FlagSet.Kind.Text, "", "prefix of the keys that the proxies of a cluster register with")
        .Add("resolver-ttl", FlagSet.Kind.Integer, "0", "seconds that a registration outlives its proxy")
        .Add("namespace", FlagSet.Kind.Text, "", "prefix that all keys have at the members and clients do not see")
        .Add("data-dir", FlagSet.Kind.Text, "default.proxy", "directory for generated certificates")
        .Add("enable-pprof", FlagSet.Kind.Boolean, "false", "serve diagnostics of the process under /debug/pprof/")
        .Add("max-send-bytes", FlagSet.Kind.Integer, "1572864", "bytes of the largest message to a member")
        .Add("max-recv-bytes", FlagSet.Kind.Integer, "2147483647", "bytes of the largest message from a member")
        .Add("grpc-keepalive-min-time", FlagSet.Kind.Duration, "5s", "least time between pings of a client")
        .Add("grpc-keepalive-interval", FlagSet.Kind.Duration, "2h0m0s", "time between pings to a silent client; 0 for none")
        .Add("grpc-keepalive-timeout", FlagSet.Kind.Duration, "20s", "time for the answer to a ping to a client")
        .Add("dial-keepalive-time", FlagSet.Kind.Duration, "0s", "time between pings to the members; 0 for none")
        .Add("dial-keepalive-timeout", FlagSet.Kind.Duration, "20s", "time for the answer to a ping to a member")
        .Add("permit-without-stream", FlagSet.Kind.Boolean, "false", "ping members also while nothing is asked")
        .Add("cert", FlagSet.Kind.Text, "", "certificate to show to the members; without a common name")
        .Add("key", FlagSet.Kind.Text, "", "key to the certificate for the members")
        .Add("cacert", FlagSet.Kind.Text, "", "authorities that the members' certificates must be from")
        .Add("insecure-skip-tls-verify", FlagSet.Kind.Boolean, "false", "trust any certificate of a member; for tests only")
        .Add("cert-file", FlagSet.Kind.Text, "", "certificate to show to clients")
        .Add("key-file", FlagSet.Kind.Text, "", "key to the certificate for clients")
        .Add("auto-tls", FlagSet.Kind.Boolean, "false", "serve with a generated certificate")
        .Add("client-crl-file", FlagSet.Kind.Text, "", "certificates of clients that are revoked")
        .Add("self-signed-cert-validity", FlagSet.Kind.Integer, "1", "years that a generated certificate is valid")
        .Add("listen-cipher-suites", FlagSet.Kind.List, "", "suites that clients may use with TLS 1.2")
        .Add("tls-min-version", FlagSet.Kind.Text, "", "lowest version of TLS for clients: TLS1.2 or TLS1.3")
        .Add("tls-max-version", FlagSet.Kind.Text, "", "highest version of TLS for clients")
        .Add("max-concurrent-streams", FlagSet.Kind.Integer, "4294967295", "streams that a client may have open")
        .Add("experimental-serializable-ordering", FlagSet.Kind.Boolean, "false", "reads without a quorum never go back in time")
        .Add("experimental-leasing-prefix", FlagSet.Kind.Text, "", "refused: not supported")
        .Add("experimental-enable-grpc-logging", FlagSet.Kind.Boolean, "false", "log the begin and the end of each call")
        .Add("debug", FlagSet.Kind.Boolean, "false", "log in detail");

    private static async Task<int> StartAsync(FlagSet flags, IReadOnlyList<string> arguments)
    {
        long ttl = flags.Integer("resolver-ttl");
        string prefix = flags.Text("resolver-prefix");
        if (prefix.Length > 0 && ttl < 1)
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
