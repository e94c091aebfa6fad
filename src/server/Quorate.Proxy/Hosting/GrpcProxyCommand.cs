using Quorate.CommandLine;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Diagnostics.Systemd;
using Quorate.Proxy.Api;
using Quorate.Proxy.Commands;

namespace Quorate.Proxy.Hosting;

/// <summary>
/// The command "etcd grpc-proxy start": serves clients in place of the members, and combines their watches and lease renewals to
/// reduce the load (spec 06 §19).
/// </summary>
internal static class GrpcProxyCommand
{
    public static SubCommand Command { get; } = new("grpc-proxy", "start the grpc proxy",
        flags => _ = new GrpcProxyOptions(flags), (flags, _) => StartAsync(new GrpcProxyOptions(flags)));

    private static async Task<int> StartAsync(GrpcProxyOptions options)
    {
        UpstreamWindowSizes.LimitGrowth();
        const long MaxLeaseSeconds = 9_000_000_000;
        long ttl = options.ResolverTtlSeconds;
        string prefix = options.ResolverPrefix;
        if (ttl is < -MaxLeaseSeconds or > MaxLeaseSeconds || (prefix.Length > 0 && ttl < 1))
        {
            throw new CommandException(ExitCodes.Error, $"invalid resolver-ttl {ttl}");
        }

        if (prefix.Length == 0 && ttl > 0)
        {
            throw new CommandException(ExitCodes.Error, "invalid resolver-prefix \"\"");
        }

        if (options.LeasingPrefix.Length > 0)
        {
            throw new CommandException(ExitCodes.Error,
                "--experimental-leasing-prefix is not supported: reads with a quorum always ask the members");
        }

        using var log = new EtcdLog(options.LogsDebug ? LogLevel.Debug : LogLevel.Info, ["default"], isConsole: false,
            TimeProvider.System);
        ProcessWatchdog.Start(log);
        using var ending = new TerminationSignal();
        await using ProxyServer server = await ProxyServer.StartAsync(options, log, ending.Token).ConfigureAwait(false);
        log.Info("started gRPC proxy", ("address", options.Listen.Address));
        SystemdNotifier.Notify(log);
        await Task.Delay(Timeout.Infinite, ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return ending.ExitCode;
    }
}
