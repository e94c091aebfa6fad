using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>A single-member cluster shared by all tests of a class.</summary>
public sealed class OneMember : IAsyncLifetime
{
    private TestCluster _cluster = null!;

    public Ctl Ctl => Ctl.To(_cluster.Members[0]);

    public string DataDirectory => _cluster.Members[0].DataDirectory;

    public async ValueTask InitializeAsync() => _cluster = await TestCluster.StartAsync([Programs.Etcd]);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    /// <summary>Runs a line in bash, where "etcdctl" is Quorate's etcdctl with this member as its endpoint.</summary>
    public Task<Command> TypeAsync(string line) => Command.RunAsync("bash",
        ["-c", $"etcdctl() {{ \"{Programs.Etcdctl}\" \"$@\"; }}\n{line}"], environment: Variables);

    /// <summary>Starts Quorate's etcdctl in the background.</summary>
    public RunningProgram Start(params string[] words) => RunningProgram.Start(Programs.Etcdctl, [$"--endpoints={Ctl.Endpoints}",
    .. words]);

    /// <summary>The output of a program, without its log lines.</summary>
    public static string PrintedBy(RunningProgram program) => string.Concat(program.Output.Split('\n',
    StringSplitOptions.RemoveEmptyEntries)
        .Where(line => !line.StartsWith('{')).Select(line => line + "\n"));

    private Dictionary<string, string> Variables => new() { ["ETCDCTL_ENDPOINTS"] = Ctl.Endpoints };
}
