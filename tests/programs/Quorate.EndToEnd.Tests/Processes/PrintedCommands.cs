namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// Runs the shell commands that a tool such as "etcdutl recover" prints for the operator, in order and without pauses.
/// </summary>
/// <param name="folder">The working directory.</param>
/// <param name="preamble">Shell lines to run before each command, such as exports.</param>
public sealed class PrintedCommands(string folder, string preamble = "") : IAsyncDisposable
{
    private readonly List<RunningProgram> _members = [];

    /// <summary>Returns a PATH variable with which a shell finds Quorate's etcd, etcdctl and etcdutl.</summary>
    public static Dictionary<string, string> Variables() => new()
    {
        ["PATH"] = string.Join(':', Path.GetDirectoryName(Programs.Etcd), Path.GetDirectoryName(Programs.Etcdctl),
            Path.GetDirectoryName(Programs.Etcdutl), Environment.GetEnvironmentVariable("PATH")),
    };

    /// <summary>
    /// Asserts that the cluster consists of exactly one voting member on each given host, and that every member accepts a put and
    /// returns the given value for the key.
    /// </summary>
    public static async Task AssertVotersAsync(Host[] hosts, string key, string value)
    {
        foreach (Host host in hosts)
        {
            var ctl = new Ctl(Programs.Etcdctl, host.ClientUrl);
            await ctl.UntilAsync(_ => true, "put", "after", "1");
            Assert.Equal($"{key}\n{value}\n", await ctl.UntilAsync(_ => true, "get", key));
        }

        string list = await new Ctl(Programs.Etcdctl, hosts[0].ClientUrl).UntilAsync(_ => true, "member", "list");
        Assert.Equal(hosts.Select(host => (host.PeerUrl, "false")).Order(),
            list.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => line.Split(", "))
                .Select(cells => (cells[3], cells[5])).Order());
    }

    /// <summary>
    /// Runs the commands in a tool's output (the lines indented by two spaces), and recursively any commands that those print.
    /// Commands that start etcd keep running in the background.
    /// </summary>
    public async Task RunAsync(string output)
    {
        string[] lines = [.. output.Split('\n').Where(line => line is [' ', ' ', not ' ', ..]).Select(line => line[2..])];
        foreach (string line in lines)
        {
            if (line.StartsWith("unset ", StringComparison.Ordinal))
            {
                preamble += $"\n{line}";
            }
            else if (line.StartsWith("etcd ", StringComparison.Ordinal))
            {
                _members.Add(RunningProgram.Start("bash", Shell($"exec {line}"), environment: Variables()));
            }
            else
            {
                Command command = await Command.RunAsync("bash", Shell(line), environment: Variables());
                Assert.True(command.ExitCode == 0,
                    $"{line}: {command}\n{string.Join('\n', _members.Select(each => each.Output))}");
                await RunAsync(command.Output);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (RunningProgram member in _members)
        {
            await member.DisposeAsync();
        }
    }

    private string[] Shell(string line) => ["-ec", $"cd {folder}\n{preamble}\n{line}"];
}
