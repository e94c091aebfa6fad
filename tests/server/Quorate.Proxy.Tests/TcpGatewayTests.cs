using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Quorate.Client.Connections;
using Quorate.Proxy.Gateway;
using Quorate.Server.Logging;

namespace Quorate.Proxy.Tests;

/// <summary>Connections through the gateway.</summary>
public sealed class TcpGatewayTests
{
    /// <summary>A host that vanishes sends no end: who only listens hears of it by probes alone.</summary>
    [Fact]
    public async Task Both_sides_of_a_connection_are_probed_while_they_are_silent()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "the timers of connections are read from /proc");
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        using var entry = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        entry.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        entry.Listen();
        using var member = new TcpListener(IPAddress.Loopback, 0);
        member.Start();
        var target = new ServiceTarget("127.0.0.1", ((IPEndPoint)member.LocalEndpoint).Port, 0, 0, IsSecure: false);
        Task running = new TcpGateway(entry, [target], TimeSpan.FromMinutes(1), TimeProvider.System, EtcdLog.Default)
            .RunAsync(ending.Token);
        using var client = new TcpClient();
        await client.ConnectAsync((IPEndPoint)entry.LocalEndPoint!, ending.Token);
        using Socket behind = await member.AcceptSocketAsync(ending.Token);

        // Something must have passed: the connection is made by then.
        await client.GetStream().WriteAsync(new byte[1], ending.Token);
        Assert.Equal(1, await behind.ReceiveAsync(new byte[1], ending.Token));
        await behind.SendAsync(new byte[1], ending.Token);
        Assert.Equal(1, await client.GetStream().ReadAsync(new byte[1], ending.Token));

        int entryPort = ((IPEndPoint)entry.LocalEndPoint!).Port, clientPort = ((IPEndPoint)client.Client.LocalEndPoint!).Port;
        await HasProbesAsync(entryPort, clientPort);
        await HasProbesAsync(((IPEndPoint)behind.RemoteEndPoint!).Port, target.Port);
        await ending.CancelAsync();
        await running;
    }

    /// <summary>Waits until the kernel has a timer for probes at a connection: until all is acknowledged, it has another
    /// one.</summary>
    private static async Task HasProbesAsync(int localPort, int remotePort)
    {
        const string KeepAlive = "02";
        string local = localPort.ToString("X4", CultureInfo.InvariantCulture),
            remote = remotePort.ToString("X4", CultureInfo.InvariantCulture);
        string timer = "";
        for (int attempt = 0; timer != KeepAlive; attempt++)
        {
            Assert.True(attempt < 2000, $"the timer of the connection from {localPort} to {remotePort} is {timer}, not {KeepAlive}");
            await Task.Delay(10, TestContext.Current.CancellationToken);
            timer = File.ReadLines("/proc/net/tcp").Concat(File.ReadLines("/proc/net/tcp6"))
                .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
                .Single(parts => parts[1].EndsWith($":{local}", StringComparison.Ordinal)
                && parts[2].EndsWith($":{remote}", StringComparison.Ordinal))[5]
                .Split(':')[0];
        }
    }
}
