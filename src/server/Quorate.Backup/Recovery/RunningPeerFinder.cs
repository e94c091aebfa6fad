using System.Net;
using System.Net.Sockets;
using Quorate.Client.Members;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;
using Quorate.Replication.Membership;

namespace Quorate.Backup.Recovery;

/// <summary>
/// Finds the members of a cluster that still run. It only opens a connection to each peer URL and sends no request, because a
/// request may need a peer's certificate. A member that accepts the connection still does not count if it says at its client URL
/// that it has no data and finds no cluster.
/// </summary>
/// <param name="readTls">Returns the TLS settings for client URLs. It is called only if they are needed.</param>
internal sealed class RunningPeerFinder(Func<TlsClient> readTls)
{
    /// <summary>
    /// How many times a member without data is asked whether it still finds a cluster, before it counts as running. It needs some
    /// seconds to notice that the last member of its cluster has stopped.
    /// </summary>
    private const int MaxAttempts = 30;

    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(2);

    /// <summary>The pause before an empty member is asked again.</summary>
    public TimeSpan Pause { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>Returns a text such as "m2 responds at URL" for each peer URL at which the old cluster may still run.</summary>
    public IReadOnlyList<string> FindAnswering(IEnumerable<ClusterMember> members)
    {
        IEnumerable<Task<string?>> checks = members.DistinctBy(member => string.Join(',', member.PeerUrls))
            .SelectMany(member => member.PeerUrls.Select(url => CheckAsync(member, url)));
        return [.. Task.WhenAll(checks).GetAwaiter().GetResult().OfType<string>()];
    }

    private async Task<string?> CheckAsync(ClusterMember member, string url)
    {
        if (!await AnswersAsync(url).ConfigureAwait(false))
        {
            return null;
        }

        // Skip the loopback client URLs of a remote member, because they would lead to a process on this host.
        string[] clientUrls = [.. member.ClientUrls.Where(each => IsLoopback(url) || !IsLoopback(each))];
        for (int attempt = 1; ; attempt++)
        {
            WaitingMember? empty = (await Task.WhenAll(clientUrls.Select(AskAsync)).ConfigureAwait(false))
                .FirstOrDefault(each => each?.Name == member.Name);
            switch (empty)
            {
                case null:
                    return $"{(member.IsStarted ? member.Name : member.HexId)} responds at {url}";
                case { Obstacle: null }:
                    return null;
                case { Obstacle: var obstacle } when attempt == MaxAttempts:
                    return $"{member.Name} at {url} {obstacle}";
            }

            await Task.Delay(Pause).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Asks at a client URL for the status of a member that has no data and waits to join. Returns null if no such member
    /// responds.
    /// </summary>
    private async Task<WaitingMember?> AskAsync(string clientUrl)
    {
        try
        {
            var endpoint = ClientEndpoint.Parse(clientUrl);
            Uri uri = endpoint.ToUri(false);
            var connector = new HttpConnector(uri.Scheme == Uri.UriSchemeHttps ? readTls() : TlsClient.Default, proxies: null);
            return await new WaitingMemberClient(connector, uri, endpoint.Place, endpoint.ServerName)
                .TryDescribeAsync(2 * s_limit, CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception error) when (error is FormatException or ArgumentException)
        {
            return null;
        }
    }

    private static bool IsLoopback(string url) => Uri.TryCreate(url, UriKind.Absolute, out Uri? uri) && uri.IsLoopback;

    private static async Task<bool> AnswersAsync(string url)
    {
        try
        {
            EndPoint place = url.Split("://", 2) is ["unix" or "unixs", var path] ? new UnixDomainSocketEndPoint(path)
                : new DnsEndPoint(new Uri(url).DnsSafeHost, new Uri(url).Port);
            using var limit = new CancellationTokenSource(s_limit);
            using Socket socket = await Dialer.Default.ConnectAsync(place, limit.Token).ConfigureAwait(false);
            return true;
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException
            or FormatException or ArgumentException)
        {
            return false;
        }
    }
}
