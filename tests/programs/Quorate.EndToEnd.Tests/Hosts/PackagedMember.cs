using System.Net.Sockets;
using System.Text;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>
/// The Debian package's unit and configuration file on a host, with the host's folder before their paths. It emulates
/// systemd, without the unit's user and sandbox.
/// </summary>
internal sealed class PackagedMember(BedHost host)
{
    public BedHost Host => host;

    /// <summary>The latest process of the service.</summary>
    public RunningProgram Process { get; private set; } = null!;

    /// <summary>Installs the files, and sets only "name" and "join".</summary>
    public static async Task<PackagedMember> InstallAsync(BedHost host, string name, string join)
    {
        var member = new PackagedMember(host);
        await Command.OutputAsync($"{Programs.Root}/deploy/debian/services", [$"{Programs.Root}/deploy", host.Folder]);
        await member.ShellAsync($"""
            mkdir -p /var/lib/quorate
            sed -i -e 's|^name: .*|name: {name}|' -e 's|^# join: .*|join: {join}|' -e 's|^data-dir: |&{host.Folder}|' \
              /etc/quorate/etcd.conf.yml
            """);
        return member;
    }

    /// <summary>Like "systemctl start", it returns when the member has sent its notification.</summary>
    public async Task StartAsync()
    {
        string path = $"{host.Folder}/notify";
        using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        socket.Bind(new UnixDomainSocketEndPoint(path));
        string command = File.ReadLines($"{host.Folder}/usr/lib/systemd/system/quorate.service")
            .Single(line => line.StartsWith("ExecStart=/usr/bin/etcd ", StringComparison.Ordinal));
        Process = host.Start(["env", $"NOTIFY_SOCKET={path}", Programs.Etcd, .. Relocate(command).Split(' ')[1..]]);
        byte[] message = new byte[4096];
        await Eventually.HoldsAsync(() => Task.FromResult(socket.Available > 0
                && Encoding.UTF8.GetString(message, 0, socket.Receive(message)).Contains("READY=1", StringComparison.Ordinal)),
            () => $"systemctl start does not return:{host.Logs}");
    }

    /// <summary>Runs commands as the manual writes them for the package. Only the first may stop the service.</summary>
    public async Task<string> ShellAsync(string script)
    {
        const string Stop = "systemctl stop quorate\n";
        if (script.StartsWith(Stop, StringComparison.Ordinal))
        {
            Assert.Equal(RunningProgram.EndedByTerminate, await Process.StopAsync());
            script = script[Stop.Length..];
        }

        string path = $"{Path.GetDirectoryName(Programs.Etcdctl)}:{Path.GetDirectoryName(Programs.Etcdutl)}";
        return await host.ShellAsync($"PATH={path}:$PATH\n{Relocate(script)}");
    }

    private string Relocate(string text) => text.Replace("/etc/quorate", $"{host.Folder}/etc/quorate", StringComparison.Ordinal)
        .Replace("/var/lib/quorate", $"{host.Folder}/var/lib/quorate", StringComparison.Ordinal);
}
