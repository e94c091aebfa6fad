using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Proxy.Commands;

/// <summary>Finds the members through DNS SRV records (spec 06 §18).</summary>
internal static class MemberDiscovery
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Returns the members that the SRV records name; none without --discovery-srv. Unless --insecure-discovery is set, only
    /// those with a trusted TLS certificate are returned.
    /// </summary>
    public static async Task<IReadOnlyList<SrvMemberAddress>> FindAsync(DiscoveryOptions options)
    {
        string domain = options.Domain;
        if (domain.Length == 0)
        {
            return [];
        }

        IReadOnlyList<SrvMemberAddress> found;
        try
        {
            found = await SrvDiscovery.FindClientsAsync(domain, options.ServiceSuffix, CancellationToken.None)
                .ConfigureAwait(false);
        }
        catch (SocketException error)
        {
            throw new CommandException(ExitCodes.Error, $"dns lookup errors: {error.Message}");
        }

        return options.IsInsecure ? found
            : await SecureAsync(found, options.TrustedCaFile).ConfigureAwait(false);
    }

    /// <summary>Returns the members that are reachable with TLS and present a trusted certificate.</summary>
    private static async Task<IReadOnlyList<SrvMemberAddress>> SecureAsync(IReadOnlyList<SrvMemberAddress> targets,
        string authorities)
    {
        List<SrvMemberAddress> secure = [];
        TlsClient client;
        try
        {
            client = new TlsClient(CertificateTrust.FromFile(authorities), own: null);
        }
        catch (IOException error)
        {
            throw new CommandException(ExitCodes.Error, error.Message);
        }

        foreach (SrvMemberAddress target in targets.Where(target => target.IsSecure))
        {
            using var patience = new CancellationTokenSource(s_timeout);
            try
            {
                Stream connection = await Dialer.Default.OpenAsync(new DnsEndPoint(target.Host, target.Port), patience.Token)
                    .ConfigureAwait(false);
                await using SslStream tls = await client.ConnectAsync(connection, target.Host, patience.Token)
                    .ConfigureAwait(false);
                secure.Add(target);
            }
            catch (Exception error) when (error is SocketException or IOException or AuthenticationException
                or OperationCanceledException)
            {
                // The member is unreachable or not trusted, so leave it out.
            }
        }

        return secure;
    }
}
