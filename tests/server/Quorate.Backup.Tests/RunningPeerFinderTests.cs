using System.Net;
using System.Net.Sockets;
using System.Text;
using Quorate.Backup.Recovery;
using Quorate.Protocol;
using Quorate.Protocol.Transport.Tls;
using Quorate.Replication.Membership;

namespace Quorate.Backup.Tests;

/// <summary>Tests which listeners at the URLs of a former member keep a recovery from creating a cluster.</summary>
public sealed class RunningPeerFinderTests
{
    /// <param name="name">The name of the waiting member at the client URL; null for a member with data.</param>
    /// <param name="calledFor">How often it responds that a cluster still calls it.</param>
    [Theory]
    [InlineData("m2", 0, "")]
    [InlineData("m2", 3, "")]
    [InlineData("m2", 1000, "m2 at URL is called")]
    [InlineData("m3", 0, "m2 responds at URL")]
    [InlineData(null, 0, "m2 responds at URL")]
    public async Task Only_an_empty_member_without_a_cluster_may_keep_running(string? name, int calledFor, string finding)
    {
        using TcpListener peers = new(IPAddress.Loopback, 0), clients = new(IPAddress.Loopback, 0);
        using var stop = new CancellationTokenSource();
        peers.Start();
        clients.Start();
        Task serving = Task.Run(() => ServeAsync(clients, () => name is null ? "404 page not found"
            : new WaitingMember(name, "run", [], false, calledFor-- > 0 ? "is called" : null).ToJson(), stop.Token));
        string url = $"http://{peers.LocalEndpoint}";
        var member = new ClusterMember(2, [url], "m2", [$"http://{clients.LocalEndpoint}"], IsLearner: false);

        IReadOnlyList<string> found =
            new RunningPeerFinder(() => TlsClient.Default) { Pause = TimeSpan.Zero }.FindAnswering([member]);

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => serving);
        Assert.Equal(finding.Replace("URL", url, StringComparison.Ordinal), string.Concat(found));
    }

    private static async Task ServeAsync(TcpListener listener, Func<string> respond, CancellationToken stop)
    {
        while (true)
        {
            using TcpClient client = await listener.AcceptTcpClientAsync(stop);
            using var reader = new StreamReader(client.GetStream());
            while (await reader.ReadLineAsync(stop) is { Length: > 0 })
            {
                // The response does not depend on the request.
            }

            await client.GetStream().WriteAsync(Encoding.UTF8.GetBytes($"HTTP/1.0 200 OK\r\n\r\n{respond()}"), stop);
        }
    }
}
