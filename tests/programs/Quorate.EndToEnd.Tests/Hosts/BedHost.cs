using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>A host of the <see cref="TestBed"/>, with its own network, host name and Debian's resolver configuration.</summary>
internal sealed class BedHost : IAsyncDisposable
{
    private readonly string _networkNamespace;
    private readonly MemoryLimit? _memory;
    private readonly List<(string Title, RunningProgram Program)> _programs = [];

    public BedHost(string name, int number, string networkNamespace, string folder, bool isServer)
    {
        (Name, Number, _networkNamespace, Folder) = (name, number, networkNamespace, folder);
        Directory.CreateDirectory(folder);
        File.WriteAllText($"{folder}/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n");
        File.WriteAllText($"{folder}/resolv.conf", $"search {TestBed.Domain}\nnameserver {NamespaceNetwork.SwitchAddress}\n");
        File.WriteAllText(HostsFile, $"""
            127.0.0.1 localhost
            127.0.1.1 {DnsName} {name}
            ::1 localhost ip6-localhost ip6-loopback
            ff02::1 ip6-allnodes
            ff02::2 ip6-allrouters

            """);
        _memory = isServer ? new MemoryLimit(networkNamespace) : null;
    }

    public string Name { get; }

    public string DnsName => $"{Name}.{TestBed.Domain}";

    /// <summary>The last part of both addresses. <see cref="TestBed.MoveAsync"/> changes it.</summary>
    public int Number { get; set; }

    public string IPv4 => IPv4Of(Number);

    public string IPv6 => $"2001:db8::{Number}";

    /// <summary>The host as a <see cref="Connection"/> needs it.</summary>
    public Host Link => new(IPv4, _networkNamespace);

    public bool IsServer => _memory is not null;

    /// <summary>The working directory of the host's programs.</summary>
    public string Folder { get; }

    /// <summary>The file that the host's programs see as /etc/hosts.</summary>
    public string HostsFile => $"{Folder}/hosts";

    public string Logs => string.Concat(_programs.Select(each => $"\n--- {each.Title} on {Name}\n{Tail(each.Program)}"));

    public static string IPv4Of(int number) => $"192.168.10.{number}";

    /// <summary>The last lines of a program's output, shortened.</summary>
    public static string Tail(RunningProgram program) =>
        string.Join('\n', program.Output.Split('\n').TakeLast(15).Select(line => line[..Math.Min(line.Length, 400)]));

    /// <summary>Starts a program. The host disposes it.</summary>
    public RunningProgram Start(params string[] command)
    {
        var program = RunningProgram.Start("nsenter", Inside(command));
        _programs.Add((Path.GetFileName(command[0]), program));
        return program;
    }

    public Task<Command> RunAsync(params string[] command) => Command.RunAsync("nsenter", Inside(command));

    /// <summary>Runs a shell script that must succeed, and returns its standard output.</summary>
    public Task<string> ShellAsync(string script) => Command.OutputAsync("nsenter", Inside(["sh", "-ec", script]));

    /// <summary>Retries a command until it succeeds, and returns its standard output.</summary>
    /// <param name="doneError">An error that means that an earlier attempt took effect.</param>
    public async Task<string> RetryAsync(string[] command, string? doneError = null)
    {
        Command last = new(-1, "", "");
        await Eventually.HoldsAsync(async () =>
            {
                last = await RunAsync(command);
                return last.ExitCode == 0 || (doneError is not null && last.Error.Contains(doneError, StringComparison.Ordinal));
            },
            () => $"{string.Join(' ', command)}: {last.Output}{last.Error}");
        return last.Output;
    }

    public void SaveLogs(string folder)
    {
        foreach ((int number, (string title, RunningProgram program)) in _programs.Index())
        {
            File.WriteAllText($"{folder}/{Name}-{number}-{title}.log", program.Output);
        }
    }

    public async ValueTask DisposeAsync()
    {
        // Children such as PostgreSQL outlive their parents, but they cannot leave the host's network namespace.
        Task ended = Task.WhenAll(_programs.Select(each => each.Program.DisposeAsync().AsTask()));
        await Eventually.HoldsAsync(async () =>
            {
                string left = await Command.OutputAsync("sh", ["-c",
                    $"for pid in $(ip netns pids {_networkNamespace}); do kill -KILL $pid; echo $pid; done"]);
                return left.Length == 0 && _memory?.TryDelete() != false;
            },
            () => $"processes are left on {Name}");
        await ended;
    }

    /// <summary>
    /// Returns the arguments of nsenter(1). Each step execs the next, so signals reach the program itself. "ip netns exec" would
    /// mount a new /sys, in which a program does not find its memory limit.
    /// </summary>
    private string[] Inside(string[] command) =>
    [
        $"--net=/var/run/netns/{_networkNamespace}", "unshare", "--mount", "--uts", "--ipc", "sh", "-ec", $"""
            cd "$0"
            for file in hosts resolv.conf nsswitch.conf; do mount -n --bind $file /etc/$file; done
            echo {Name} > /proc/sys/kernel/hostname
            {_memory?.EnterCommand}
            exec "$@"
            """,
        Folder, .. command,
    ];
}
