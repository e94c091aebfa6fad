using System.Net;
using System.Net.Sockets;
using Quorate.Server.Membership;
using Quorate.Transport;

namespace Quorate.Backup.Recovery;

/// <summary>
/// Finds members that still run. It only opens a connection to each peer URL, because a request may need a peer's certificate.
/// </summary>
internal static class PeerCheck
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(2);

    /// <summary>Returns a text such as "m2 answers at URL" for each peer URL that accepts a connection.</summary>
    public static IReadOnlyList<string> FindAnswering(IEnumerable<ClusterMember> members)
    {
        IEnumerable<Task<string?>> checks = members.DistinctBy(member => string.Join(',', member.PeerUrls))
            .SelectMany(member => member.PeerUrls.Select(url => CheckAsync(member.IsStarted ? member.Name : member.HexId, url)));
        return [.. Task.WhenAll(checks).GetAwaiter().GetResult().OfType<string>()];
    }

    private static async Task<string?> CheckAsync(string name, string url) =>
        await AnswersAsync(url).ConfigureAwait(false) ? $"{name} answers at {url}" : null;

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
