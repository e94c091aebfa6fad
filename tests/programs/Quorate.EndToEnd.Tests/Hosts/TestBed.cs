using System.Net;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>
/// Hosts on a dual-stack network that has its own DNS server and no route out. Disposing the bed ends all programs on its hosts,
/// and deletes its namespaces, cgroups and files.
/// </summary>
internal sealed class TestBed : IAsyncDisposable
{
    /// <summary>The domain of the hosts.</summary>
    public const string Domain = "hosts.bed.test";

    /// <summary>A name that resolves to the addresses of all servers, like a headless Service of Kubernetes.</summary>
    public const string ServiceName = "etcd.bed.test";

    private readonly NamespaceNetwork _network;
    private readonly List<BedHost> _hosts = [];
    private readonly List<string> _extraRecords = [];
    private RunningProgram? _dns;

    private TestBed(NamespaceNetwork network) => _network = network;

    /// <summary>A temporary folder that all hosts can see.</summary>
    public string Folder { get; } = Directory.CreateTempSubdirectory("quorate-bed-").FullName;

    /// <summary>The end of the output of each program that was started on a host.</summary>
    public string Logs => string.Concat(_hosts.Select(host => host.Logs));

    public IEnumerable<BedHost> Servers => _hosts.Where(host => host.IsServer);

    public static async Task<TestBed> CreateAsync()
    {
        Needs.Require(NamespaceNetwork.IsPossible, "network namespaces need root and iproute2");
        Needs.Require(File.Exists("/usr/sbin/dnsmasq"), "dnsmasq is not installed");
        return new TestBed(await NamespaceNetwork.CreateAsync());
    }

    /// <param name="number">The last part of the host's addresses, from 2 to 254.</param>
    /// <param name="isServer">Whether the host is for a member: it has 512 MiB, and is behind <see cref="ServiceName"/>.</param>
    /// <param name="delay">The time that a packet needs between the host and the switch.</param>
    public async Task<BedHost> AddHostAsync(string name, int number, bool isServer = false, TimeSpan delay = default)
    {
        Host link = await _network.AddHostAsync(BedHost.IPv4Of(number));
        await (delay > TimeSpan.Zero ? _network.DelayAsync(link, delay) : Task.CompletedTask);
        var host = new BedHost(name, number, link.NetworkNamespace!, Path.Combine(Folder, name), isServer);
        _hosts.Add(host);
        await host.ShellAsync($"ip address add {host.IPv6}/64 dev eth0 nodad");
        await PublishAsync();
        return host;
    }

    /// <summary>Gives a host new addresses and updates DNS. Packets to its old addresses get no response.</summary>
    public async Task MoveAsync(BedHost host, int number)
    {
        string removal = $"ip address del {host.IPv4}/24 dev eth0; ip address del {host.IPv6}/64 dev eth0";
        host.Number = number;
        await host.ShellAsync($"""
            echo 1 > /proc/sys/net/ipv4/conf/eth0/promote_secondaries
            ip address add {host.IPv4}/24 dev eth0
            ip address add {host.IPv6}/64 dev eth0 nodad
            """);
        await PublishAsync();
        await host.ShellAsync(removal);
    }

    /// <summary>Turns a host off for good, without a word to its peers, and takes it out of DNS.</summary>
    public async Task DestroyAsync(BedHost host)
    {
        await host.ShellAsync("ip link set eth0 down");
        _hosts.Remove(host);
        await host.DisposeAsync();
        await PublishAsync();
    }

    /// <summary>Adds DNS records, given as flags of dnsmasq(8).</summary>
    public Task AddRecordsAsync(IEnumerable<string> records)
    {
        _extraRecords.AddRange(records);
        return PublishAsync();
    }

    /// <summary>Writes the whole output of each program into a folder.</summary>
    public void SaveLogs(string folder) => _hosts.ForEach(host => host.SaveLogs(Directory.CreateDirectory(folder).FullName));

    public async ValueTask DisposeAsync()
    {
        try
        {
            await Task.WhenAll([StopDnsAsync(), .. _hosts.Select(host => host.DisposeAsync().AsTask())]);
        }
        finally
        {
            await _network.DisposeAsync();
            Directory.Delete(Folder, recursive: true);
        }
    }

    private static IEnumerable<string> RecordsOf(BedHost host)
    {
        yield return $"--host-record={host.DnsName},{host.IPv4},{host.IPv6}";
        if (host.IsServer)
        {
            yield return $"--host-record={ServiceName},{host.IPv4},{host.IPv6}";
        }

        string nibbles = Convert.ToHexStringLower(IPAddress.Parse(host.IPv6).GetAddressBytes());
        foreach (string reverse in (string[])[$"{string.Join('.', Enumerable.Reverse(host.IPv4.Split('.')))}.in-addr.arpa",
            $"{string.Join('.', nibbles.Reverse())}.ip6.arpa"])
        {
            // As for a pod behind several Services. The host's own name is neither the first nor the last.
            yield return $"--ptr-record={reverse},ip-{host.Number}.clients.bed.test";
            yield return $"--ptr-record={reverse},{host.DnsName}";
            yield return $"--ptr-record={reverse},ip-{host.Number}.metrics.bed.test";
        }
    }

    /// <summary>Restarts dnsmasq, which cannot reload PTR or SRV records.</summary>
    private async Task PublishAsync()
    {
        await StopDnsAsync();
        _dns = RunningProgram.Start("/usr/sbin/dnsmasq",
        [
            "--keep-in-foreground", "--log-facility=-", "--conf-file=/dev/null", "--pid-file=", "--user=root", "--no-hosts",
            "--no-resolv", "--local=/#/", "--bind-interfaces", $"--listen-address={NamespaceNetwork.SwitchAddress}",
            .. _hosts.SelectMany(RecordsOf), .. _extraRecords,
        ], _network.Switch);
        await _dns.PrintedAsync("started, version");
    }

    private async Task StopDnsAsync()
    {
        if (_dns is { } running)
        {
            _dns = null;
            await running.DisposeAsync();
        }
    }
}
