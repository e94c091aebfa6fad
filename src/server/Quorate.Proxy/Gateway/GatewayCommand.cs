using System.Net;
using System.Net.Sockets;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Diagnostics.Systemd;
using Quorate.Http.Listening;
using Quorate.Protocol.Transport;
using Quorate.Proxy.Commands;

namespace Quorate.Proxy.Gateway;

/// <summary>
/// The command "etcd gateway start": forwards TCP connections to the members without looking at their content (spec 06 §18).
/// </summary>
internal static class GatewayCommand
{
    private static readonly TimeSpan s_defaultRetry = TimeSpan.FromMinutes(5);

    public static SubCommand Command { get; } = new("gateway", "start the gateway",
        flags => _ = new GatewayOptions(flags), (flags, arguments) => StartAsync(new GatewayOptions(flags), arguments));

    private static async Task<int> StartAsync(GatewayOptions options, IReadOnlyList<string> arguments)
    {
        TcpGateway.ForwardOnPollingThreads();
        EtcdLog log = EtcdLog.Default;
        log.Info("Running: ", ("args", (string[])["etcd", .. Secrets.Hide(arguments)]));
        IReadOnlyList<SrvMemberAddress> targets;
        ClusterConnection? members;
        IPEndPoint place;
        try
        {
            targets = await MemberDiscovery.FindAsync(options.Discovery).ConfigureAwait(false) is { Count: > 0 } found ? found
                : GatewayAddresses.ParseAll(options.Endpoints);
            members = Connect(options, targets, log);
            place = await GatewayAddresses.PlaceAsync(options.ListenAddress, targets,
                remembersMembers: members?.Follower?.Members.Known is not null, log).ConfigureAwait(false);
        }
        catch (GatewayException error)
        {
            // Write the error to standard output and not to standard error, as etcd does.
            await Console.Out.WriteAsync(error.Message).ConfigureAwait(false);
            return ExitCodes.Error;
        }

        place.Address = BoundSockets.OrEverywhere(place.Address);
        using var listener = new Socket(place.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        if (place.Address.Equals(IPAddress.IPv6Any))
        {
            listener.DualMode = true;
        }

        try
        {
            listener.Bind(place);
            listener.Listen();
        }
        catch (SocketException error)
        {
            throw new CommandException(ExitCodes.Error, $"listen tcp {place}: bind: {BoundSockets.DescribeBindError(error)}");
        }

        TimeSpan retry = options.RetryDelay;
        var routes = new GatewayRoutes(targets, members);
        var gateway = new TcpGateway(listener, routes, retry > TimeSpan.Zero ? retry : s_defaultRetry, TimeProvider.System, log);
        if (members is not null)
        {
            var checks = new GatewayHealthChecks(members, routes, log);
            Supervisor.ForProcess(log).Run("member-check", () => checks.RunAsync(CancellationToken.None), CancellationToken.None);
        }

        ProcessWatchdog.Start(log);
        SystemdNotifier.Notify(log);
        log.Info("ready to proxy client requests", ("endpoints", targets.Select(target => $"{target.Host}:{target.Port}")));
        await gateway.RunAsync(CancellationToken.None).ConfigureAwait(false);
        return ExitCodes.Success;
    }

    /// <summary>
    /// Creates the client that finds the members; null if the gateway only forwards. Without a profile it has no login, and uses
    /// TLS only for https endpoints.
    /// </summary>
    private static ClusterConnection? Connect(GatewayOptions options, IEnumerable<SrvMemberAddress> targets, EtcdLog log)
    {
        string[] urls = options.Following.EndpointProfile?.Endpoints.ToArray()
            ?? [.. targets.Select(target => target.Url).Where(url => ClientEndpoint.GetValidationError(url) is null)];
        if (!options.Following.IsOn || urls.Length == 0)
        {
            return null;
        }

        try
        {
            // Only an endpoint with TLS needs the file, so a gateway for plain ones must not fail on it.
            string authorities = urls.Any(ClientEndpoint.IsHttps) ? options.Discovery.TrustedCaFile : "";
            var settings = new ConnectionFlagValues { Endpoints = urls, CaFile = authorities };
            return options.Following.Connect(settings.ToOptions(), log);
        }
        catch (Exception error) when (error is IOException or ArgumentException)
        {
            throw new CommandException(ExitCodes.Error, error.Message);
        }
    }
}
