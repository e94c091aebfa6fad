using System.Net;
using System.Net.Sockets;
using Quorate.Etcdctl.Diagnosis;
using Quorate.Protocol.Transport.Proxies;

namespace Quorate.Tools.Tests;

[LinuxOnly]
public sealed class ConnectionCheckTests
{
    [Fact]
    public async Task A_port_that_accepts_connections_and_stays_silent_is_told_from_a_blocked_one()
    {
        using TcpListener silent = new(IPAddress.Loopback, 0), blocked = new(IPAddress.Loopback, 0);
        silent.Start();

        // Once the queue of a listener is full, Linux drops further attempts to connect, as a firewall does.
        blocked.Start(backlog: 0);
        using var queued = new TcpClient();
        await queued.ConnectAsync((IPEndPoint)blocked.LocalEndpoint, TestContext.Current.CancellationToken);

        string?[] causes = await new ConnectionCheck(ConnectionFlags.Own).FindCausesAsync(
            [$"http://{blocked.LocalEndpoint}", $"http://{silent.LocalEndpoint}", $"https://{silent.LocalEndpoint}"], tls: null,
            TestContext.Current.CancellationToken);

        Assert.EndsWith("no connection within 2 s", causes[0]);
        Assert.All(causes[1..], cause => Assert.Matches("accepts connections.*quorum", cause));
    }

    [Fact]
    public async Task A_malformed_web_proxy_is_named_as_the_cause()
    {
        var check = new ConnectionCheck(ConnectionFlags.Own, new WebProxies("http://proxy.invalid:port", ""));

        string?[] causes = await check.FindCausesAsync(["etcd.invalid:2379"], tls: null, TestContext.Current.CancellationToken);

        Assert.StartsWith("etcd.invalid:2379: HTTPS_PROXY is not the URL of a web proxy", Assert.Single(causes));
    }
}
