using System.Net;
using System.Net.Sockets;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Diagnostics.Logging;
using Quorate.Http.Listening;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.NameResolution;

namespace Quorate.Proxy.Gateway;

/// <summary>Parses and checks the gateway's endpoints and the address on which it listens, with etcd's errors.</summary>
internal static class GatewayAddresses
{
    private const int NoPort = -1;

    public static IReadOnlyList<SrvMemberAddress> ParseAll(IReadOnlyList<string> endpoints)
    {
        if (endpoints.Any(UrlLogin.MayBeIn))
        {
            throw new GatewayException(UrlLogin.Refusal);
        }

        return [.. endpoints.Where(endpoint => endpoint.Length > 0).Select(Parse)];
    }

    /// <summary>Parses an endpoint. A path after the address is ignored.</summary>
    public static SrvMemberAddress Parse(string endpoint)
    {
        string address = endpoint.Contains("://", StringComparison.Ordinal)
            ? endpoint[(endpoint.IndexOf("://", StringComparison.Ordinal) + 3)..].Split('/')[0] : endpoint;
        if (!TryParse(address, out string host, out int port))
        {
            throw new GatewayException($"error parsing endpoint \"{endpoint}\"", endsLine: false);
        }

        return new SrvMemberAddress(host, port, Priority: 0, Weight: 0, ClientEndpoint.IsHttps(endpoint));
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
    /// <param name="remembersMembers">Whether the gateway has members to go to, even if none of its endpoints resolves.</param>
    public static async Task<IPEndPoint> PlaceAsync(string listen, IReadOnlyList<SrvMemberAddress> targets, bool remembersMembers,
        EtcdLog log)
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
            : await ResolveAsync(host).ConfigureAwait(false);
        if (own.Length == 0)
        {
            throw new GatewayException($"failed to resolve listen host: {host}");
        }

        IPAddress[][] found = await Task.WhenAll(targets.Select(target => ResolveAsync(target.Host))).ConfigureAwait(false);
        if (!remembersMembers && found.All(addresses => addresses.Length == 0))
        {
            throw new GatewayException($"failed to resolve endpoint host: {targets[0].Host}");
        }

        foreach ((SrvMemberAddress target, IPAddress[] theirs) in targets.Zip(found))
        {
            if (theirs.Length == 0)
            {
                log.Warn("failed to resolve endpoint host; skipping it until it resolves", ("host", target.Host));
            }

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

    /// <summary>Returns no addresses for a name that does not resolve.</summary>
    private static async Task<IPAddress[]> ResolveAsync(string host)
    {
        try
        {
            return await HostLookup.FindAsync(host, CancellationToken.None).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            return [];
        }
    }
}
