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

    /// <summary>Lines that the operator has typed before each script, such as an export.</summary>
    public string Environment { get; set; } = "";

    /// <summary>Installs the files, and sets only "name" and "join".</summary>
    public static async Task<PackagedMember> InstallAsync(BedHost host, string name, string? join)
    {
        var member = new PackagedMember(host);
        await Command.OutputAsync($"{Programs.Root}/deploy/debian/services", [$"{Programs.Root}/deploy", host.Folder]);
        await member.ShellAsync($"""
            mkdir -p /var/lib/quorate
            sed -i -e 's|^name: .*|name: {name}|' -e 's|^data-dir: |&{host.Folder}|' /etc/quorate/etcd.conf.yml
            """);
        await (join is null ? Task.CompletedTask : member.ConfigureAsync($"join: {join}"));
        return member;
    }

    /// <summary>Like "systemctl start --no-block".</summary>
    public RunningProgram Launch()
    {
        string command = File.ReadLines($"{host.Folder}/usr/lib/systemd/system/quorate.service")
            .Single(line => line.StartsWith("ExecStart=/usr/bin/etcd ", StringComparison.Ordinal));
        return Process =
            host.Start(["env", $"NOTIFY_SOCKET={host.Folder}/notify", Programs.Etcd, .. Relocate(command).Split(' ')[1..]]);
    }

    /// <summary>Like "systemctl start", it returns when the member has sent its notification.</summary>
    public async Task StartAsync()
    {
        string path = $"{host.Folder}/notify";
        using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        socket.Bind(new UnixDomainSocketEndPoint(path));
        Launch();
        byte[] message = new byte[4096];
        await Eventually.HoldsAsync(() => Task.FromResult(socket.Available > 0
                && Encoding.UTF8.GetString(message, 0, socket.Receive(message)).Contains("READY=1", StringComparison.Ordinal)),
            () => $"systemctl start does not return:{host.Logs}");
    }

    /// <summary>
    /// Runs commands as the manual writes them for the package. Only the first may stop the service, and only the last
    /// may start it.
    /// </summary>
    public async Task<string> ShellAsync(string script)
    {
        const string Stop = "systemctl stop quorate\n", Start = "systemctl start quorate";
        if (script.StartsWith(Stop, StringComparison.Ordinal) && !Process.HasExited)
        {
            Assert.Equal(RunningProgram.EndedByTerminate, await Process.StopAsync());
        }

        string path = $"{Path.GetDirectoryName(Programs.Etcdctl)}:{Path.GetDirectoryName(Programs.Etcdutl)}";
        string output = await host.ShellAsync($"PATH={path}:$PATH\nsystemctl() {{ :; }}\n{Relocate(Environment + script)}");
        await (script.EndsWith(Start, StringComparison.Ordinal) ? StartAsync() : Task.CompletedTask);
        return output;
    }

    /// <summary>Adds lines to the configuration file.</summary>
    public Task ConfigureAsync(string lines) =>
        File.AppendAllTextAsync(Relocate("/etc/quorate/etcd.conf.yml"), $"\n{Relocate(lines)}\n");

    private string Relocate(string text) => text.Replace("/etc/quorate", $"{host.Folder}/etc/quorate", StringComparison.Ordinal)
        .Replace("/var/lib/quorate", $"{host.Folder}/var/lib/quorate", StringComparison.Ordinal);
}
