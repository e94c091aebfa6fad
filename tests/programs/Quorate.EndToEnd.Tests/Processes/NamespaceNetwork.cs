using System.Globalization;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// A private network: one network namespace acts as the switch, and each host has its own namespace. The network needs root, and
/// is deleted when the test ends.
/// </summary>
public sealed class NamespaceNetwork : IAsyncDisposable
{
    public const string SwitchAddress = "192.168.10.1";

    private static int s_count;

    private readonly string _name = $"q{Environment.ProcessId}x{Interlocked.Increment(ref s_count)}";
    private readonly List<string> _namespaces = [];
    private readonly List<RunningProgram> _delayLines = [];

    /// <summary>The network namespace that acts as the switch. etcdctl runs in it, because it reaches every host.</summary>
    public string Switch => $"{_name}s";

    public static bool IsPossible => OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess && File.Exists("/usr/sbin/ip")
        && Directory.Exists("/proc/self/ns");

    public static async Task<NamespaceNetwork> CreateAsync()
    {
        var network = new NamespaceNetwork();
        await network.AddNamespaceAsync(network.Switch);

        // Without an address of its own, a bridge takes that of a new port, and the hosts lose it for a while.
        await IpAsync("-n", network.Switch, "link", "add", "br0", "address", "02:00:00:00:00:01", "type", "bridge");
        await IpAsync("-n", network.Switch, "addr", "add", $"{SwitchAddress}/24", "dev", "br0");
        await IpAsync("-n", network.Switch, "link", "set", "br0", "up");
        return network;
    }

    public async Task<Host> AddHostAsync(string address)
    {
        string name = $"{_name}h{_namespaces.Count}";
        string port = $"p{_namespaces.Count}";
        await AddNamespaceAsync(name);
        await IpAsync("-n", Switch, "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", name);
        await IpAsync("-n", Switch, "link", "set", port, "master", "br0", "up");
        await IpAsync("-n", name, "addr", "add", $"{address}/24", "dev", "eth0");
        await IpAsync("-n", name, "link", "set", "eth0", "up");
        return new Host(address, name);
    }

    /// <summary>
    /// Disconnects a host from the switch, or reconnects it. Programs on the same host can still reach each other.
    /// </summary>
    public Task SetLinkAsync(Host host, bool up) =>
        IpAsync("-n", Switch, "link", "set", $"p{_namespaces.IndexOf(host.NetworkNamespace!)}", up ? "up" : "down");

    /// <summary>Limits the rate at which a host receives, such as to "4mbit". Null ends the limit.</summary>
    public Task ThrottleAsync(Host host, string? rate)
    {
        string port = $"p{_namespaces.IndexOf(host.NetworkNamespace!)}";
        string change = rate is null ? $"del dev {port} root" : $"add dev {port} root tbf rate {rate} burst 16k latency 200ms";
        return Command.OutputAsync("tc", ["-n", Switch, "qdisc", .. change.Split(' ')]);
    }

    /// <summary>Delays all packets between a host and the switch, in each direction. It needs Python.</summary>
    public async Task DelayAsync(Host host, TimeSpan delay)
    {
        string port = $"p{_namespaces.IndexOf(host.NetworkNamespace!)}";
        _delayLines.Add(RunningProgram.Start("/usr/bin/python3", [$"{AppContext.BaseDirectory}/Hosts/delay_line.py",
            $"{port}near", $"{port}far", delay.TotalMilliseconds.ToString(CultureInfo.InvariantCulture)], Switch));
        await _delayLines[^1].PrintedAsync("ready");
        await IpAsync("-n", Switch, "link", "add", $"{port}br", "up", "type", "bridge");
        await IpAsync("-n", Switch, "link", "set", port, "master", $"{port}br");
        await IpAsync("-n", Switch, "link", "set", $"{port}near", "master", $"{port}br", "up");
        await IpAsync("-n", Switch, "link", "set", $"{port}far", "master", "br0", "up");
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_delayLines.Select(line => line.DisposeAsync().AsTask()));
        foreach (string name in Enumerable.Reverse(_namespaces))
        {
            await Command.RunAsync("ip", ["netns", "delete", name]);
        }
    }

    private async Task AddNamespaceAsync(string name)
    {
        await IpAsync("netns", "add", name);
        _namespaces.Add(name);
        await IpAsync("-n", name, "link", "set", "lo", "up");
    }

    private static Task IpAsync(params string[] arguments) => Command.OutputAsync("ip", arguments);
}
