using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Deployments;

/// <summary>
/// Runs commands as a container engine would. Each container has its own Linux namespaces, its volumes and a read-only root file
/// system, and gets a new IP address at each start. Host names are resolved only through a private hosts file, which the test
/// updates explicitly.
/// </summary>
internal sealed class Containers(NamespaceNetwork network, Host jobHost, string folder) : IAsyncDisposable
{
    /// <summary>
    /// A shell script that sets up a container and runs a command in it. Its arguments are, in order: the folder that contains
    /// the hosts file; the container's host name; for each volume, its folder and its mount point; "--"; the command.
    /// </summary>
    private const string Enter = """
        set -e
        mount --bind "$1/hosts" /etc/hosts
        mount --bind "$1/nsswitch.conf" /etc/nsswitch.conf
        echo "$2" > /proc/sys/kernel/hostname
        shift 2
        while [ "$1" != -- ]; do
          case $covered in *" ${2%/*} "*) ;; *) mount -n -t tmpfs none "${2%/*}"; covered="$covered ${2%/*} " ;; esac
          mkdir "$2"
          mount -n --bind "$1" "$2"
          shift 2
        done
        shift
        mount -n -o remount,bind,ro /
        exec "$@"
        """;

    private readonly Dictionary<string, (ContainerSpec Spec, Host Host, RunningProgram Program)> _running = [];
    private readonly HttpClient _probes = new(new SocketsHttpHandler
    {
        UseProxy = false,
        ConnectCallback = (context, cancellation) =>
            NamespaceSockets.ConnectAsync(network.Switch, context.DnsEndPoint, cancellation),
    });

    private int _lastAddress = 10;

    /// <summary>The end of each container's log.</summary>
    public string Output => string.Join("\n\n", _running.Select(each =>
        $"{each.Key}:\n{string.Join('\n', each.Value.Program.Output.Split('\n').TakeLast(12))}"));

    public static async Task<Containers> CreateAsync(string folder)
    {
        Needs.Require(NamespaceNetwork.IsPossible, "namespaces can only be made by root");
        await File.WriteAllTextAsync($"{folder}/nsswitch.conf", "hosts: files\n");
        NamespaceNetwork network = await NamespaceNetwork.CreateAsync();
        var containers = new Containers(network, await network.AddHostAsync("192.168.10.10"), folder);
        containers.PublishNames();
        return containers;
    }

    /// <summary>Waits until the log of a container contains the given text.</summary>
    public Task LogsAsync(string name, string text) => Eventually.HoldsAsync(
        () => Task.FromResult(_running[name].Program.Output.Contains(text, StringComparison.Ordinal)), () => Output);

    public async Task StartAsync(ContainerSpec spec)
    {
        Host host = await network.AddHostAsync($"192.168.10.{++_lastAddress}");
        foreach (string volume in spec.Volumes.Values)
        {
            Directory.CreateDirectory(volume);
        }

        _running.Add(spec.Name, (spec, host, RunningProgram.Start("ip", Inside(spec, host, spec.Command), null, spec.Variables)));
    }

    /// <summary>Runs a container that must succeed, such as that of a Job, and returns its output. It has no DNS name.</summary>
    public async Task<string> RunAsync(ContainerSpec spec)
    {
        await using var program = RunningProgram.Start("ip", Inside(spec, jobHost, spec.Command), null, spec.Variables);
        Assert.True(await program.ExitAsync(seconds: 300) == 0, $"{program.Output}\n{Output}");
        return program.Output;
    }

    /// <summary>Kills a container. Its DNS names resolve to its old address until the next <see cref="PublishNames"/>.</summary>
    public async Task DeleteAsync(string name)
    {
        _running.Remove(name, out (ContainerSpec Spec, Host Host, RunningProgram Program) gone);
        await gone.Program.DisposeAsync();
        await network.SetLinkAsync(gone.Host, up: false);
    }

    /// <summary>Rewrites the hosts file, so that DNS names resolve to the containers that are currently running.</summary>
    public void PublishNames() => File.WriteAllLines($"{folder}/hosts",
    [
        "127.0.0.1 localhost",
        .. _running.Values.SelectMany(each => each.Spec.DnsNames.Select(name => $"{each.Host.Address} {name}")),
    ]);

    /// <summary>
    /// Runs a command with the network, volumes and environment variables of a running container, like "docker exec".
    /// </summary>
    public Task<Command> ExecAsync(string name, params string[] command)
    {
        (ContainerSpec spec, Host host, _) = _running[name];
        return Command.RunAsync("ip", Inside(spec, host, command), environment: spec.Variables);
    }

    /// <summary>
    /// Repeats a command in a container until it succeeds and prints the given text. Returns the command's output.
    /// </summary>
    public async Task<string> ExecUntilAsync(string name, string text, params string[] command)
    {
        Command last = new(-1, "", "");
        await Eventually.HoldsAsync(async () =>
            {
                last = await ExecAsync(name, command);
                return last.ExitCode == 0 && last.Output.Contains(text, StringComparison.Ordinal);
            },
            () => $"{string.Join(' ', command)}: {last.Output}{last.Error}\n{Output}");
        return last.Output;
    }

    /// <summary>Whether a request from outside the container succeeds.</summary>
    /// <param name="portAndPath">Such as "2381/livez".</param>
    public async Task<bool> ProbeAsync(string name, string portAndPath)
    {
        Assert.False(_running[name].Program.HasExited, _running[name].Program.Output);
        try
        {
            var url = new Uri($"http://{_running[name].Host.Address}:{portAndPath}");
            using HttpResponseMessage answer = await _probes.GetAsync(url);
            return answer.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }

    public async ValueTask DisposeAsync()
    {
        _probes.Dispose();
        foreach ((_, _, RunningProgram program) in _running.Values)
        {
            await program.DisposeAsync();
        }

        await network.DisposeAsync();
    }

    /// <summary>Returns the arguments for ip(8) that run a program of the image in a container.</summary>
    private string[] Inside(ContainerSpec spec, Host host, string[] command) =>
    [
        "netns", "exec", host.NetworkNamespace!, "unshare", "--mount", "--uts", "sh", "-c", Enter, "enter", folder, spec.Name,
        .. spec.Volumes.SelectMany(volume => (string[])[volume.Value, volume.Key]), "--",
        Path.GetFileName(command[0]) switch
        {
            "etcd" => Programs.Etcd,
            "etcdctl" => Programs.Etcdctl,
            "etcdutl" => Programs.Etcdutl,
            _ => throw new ArgumentException($"the test does not know the program {command[0]}", nameof(command)),
        },
        .. command[1..],
    ];
}
