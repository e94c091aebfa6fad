using System.Net;
using System.Net.Sockets;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Diagnostics.Systemd;
using Quorate.Http.Listening;
using Quorate.Protocol.Transport.NameResolution;
using Quorate.Proxy.Commands;

namespace Quorate.Proxy.Gateway;

/// <summary>
/// The command "etcd gateway start": forwards TCP connections to the members without looking at their content (spec 06 §18).
/// </summary>
internal static class GatewayCommand
{
    private const int NoPort = -1;

    private static readonly TimeSpan s_defaultRetry = TimeSpan.FromMinutes(5);

    public static SubCommand Command { get; } = new("gateway", "start the gateway",
        flags => _ = new GatewayOptions(flags), (flags, arguments) => StartAsync(new GatewayOptions(flags), arguments));

    private static async Task<int> StartAsync(GatewayOptions options, IReadOnlyList<string> arguments)
    {
        TcpGateway.ForwardOnPollingThreads();
        EtcdLog log = EtcdLog.Default;
        log.Info("Running: ", ("args", (string[])["etcd", .. arguments]));
        IReadOnlyList<SrvMemberAddress> targets;
        IPEndPoint place;
        try
        {
            targets = await MemberDiscovery.FindAsync(options.Discovery).ConfigureAwait(false) is { Count: > 0 } found ? found
                : [.. options.Endpoints.Where(endpoint => endpoint.Length > 0).Select(Parse)];
            place = await PlaceAsync(options.ListenAddress, targets).ConfigureAwait(false);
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
        var gateway = new TcpGateway(listener, targets, retry > TimeSpan.Zero ? retry : s_defaultRetry, TimeProvider.System, log);
        ProcessWatchdog.Start(log);
        SystemdNotifier.Notify(log);
        log.Info("ready to proxy client requests", ("endpoints", targets.Select(target => $"{target.Host}:{target.Port}")));
        await gateway.RunAsync(CancellationToken.None).ConfigureAwait(false);
        return ExitCodes.Success;
    }

    /// <summary>Parses an endpoint. A scheme before the address and a path after it are ignored.</summary>
    private static SrvMemberAddress Parse(string endpoint)
    {
        string address = endpoint.Contains("://", StringComparison.Ordinal)
            ? endpoint[(endpoint.IndexOf("://", StringComparison.Ordinal) + 3)..].Split('/')[0] : endpoint;
        return TryParse(address, out string host, out int port) ? new SrvMemberAddress(host, port, 0, 0, IsSecure: false)
            : throw new GatewayException($"error parsing endpoint \"{endpoint}\"", endsLine: false);
    }

    private static bool TryParse(string address, out string host, out int port)
    {
        int colon = address.LastIndexOf(':');
        host = colon < 0 ? "" : address[..colon].Trim('[', ']');

        // An invalid port is not an error here. PlaceAsync reports it, for an endpoint only after resolving its host, as in etcd.
        port = int.TryParse(address.AsSpan(colon + 1), out int number) ? number : NoPort;
        return colon >= 0;
    }

    /// <summary>
    /// Returns the address to listen on. It must not be one of the endpoints, or the gateway would connect to itself.
    /// </summary>
    private static async Task<IPEndPoint> PlaceAsync(string listen, IReadOnlyList<SrvMemberAddress> targets)
    {
        if (targets.Count == 0)
        {
            throw new GatewayException("no endpoints found");
        }

        if (!TryParse(listen, out string host, out int port))
        {
            throw new GatewayException($"failed to validate listen address: {listen}");
        }

        Check(port, listen);
        IPAddress[] own = host.Length == 0 ? [BoundSockets.Everywhere]
            : await ResolveAsync(host, "listen").ConfigureAwait(false);
        foreach (SrvMemberAddress target in targets)
        {
            IPAddress[] theirs = await ResolveAsync(target.Host, "endpoint").ConfigureAwait(false);
            Check(target.Port, $"{target.Host}:{target.Port}");
            if (target.Port == port && theirs.FirstOrDefault(own.Contains) is { } same)
            {
                throw new GatewayException($"SRV or endpoint ({target.Host}:{target.Port}->{same}:{port}) "
                    + $"should not resolve to the gateway listen addr ({listen})");
            }
        }

        return new ListeningEndPoint(HostLookup.PreferIPv4(own), port);
    }

    private static void Check(int port, string address)
    {
        if (port is < 0 or > ushort.MaxValue)
        {
            throw new CommandException(ExitCodes.Error, $"address {address}: invalid port");
        }
    }

    private static async Task<IPAddress[]> ResolveAsync(string host, string what)
    {
        try
        {
            return await HostLookup.FindAsync(host, CancellationToken.None).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            throw new GatewayException($"failed to resolve {what} host: {host}");
        }
    }
}
