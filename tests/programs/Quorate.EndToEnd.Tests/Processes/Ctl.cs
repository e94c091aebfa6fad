namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Runs the etcdctl of Quorate or of Go etcd against some endpoints.</summary>
/// <param name="Program">The path of etcdctl.</param>
/// <param name="Endpoints">Client URLs, separated by commas.</param>
/// <param name="NetworkNamespace">The network namespace to run etcdctl in; null for the test process's own namespace.</param>
public sealed record Ctl(string Program, string Endpoints, string? NetworkNamespace = null)
{
    /// <summary>Flags added to every command, such as those for certificates or a user.</summary>
    public IReadOnlyList<string> Options { get; init; } = [];

    /// <summary>Environment variables for every command.</summary>
    public IReadOnlyDictionary<string, string>? Variables { get; init; }

    public static Ctl To(params ClusterMember[] members) => new(Programs.Etcdctl, EndpointsOf(members));

    public static string EndpointsOf(IEnumerable<ClusterMember> members) =>
        string.Join(',', members.Select(member => member.Host.ClientUrl));

    public Task<Command> TryAsync(params string[] arguments) => TryWithInputAsync("", arguments);

    public Task<Command> TryWithInputAsync(string input, params string[] arguments)
    {
        string[] words = [$"--endpoints={Endpoints}", .. Options, .. arguments];
        return NetworkNamespace is null
            ? Command.RunAsync(Program, words, input, Variables)
            : Command.RunAsync("ip", ["netns", "exec", NetworkNamespace, Program, .. words], input, Variables);
    }

    /// <summary>Runs an etcdctl command, asserts that it succeeds, and returns its standard output.</summary>
    public async Task<string> RunAsync(params string[] arguments)
    {
        Command command = await TryAsync(arguments);
        Assert.True(command.ExitCode == 0,
            $"{Program} {string.Join(' ', arguments)} ended with {command.ExitCode}:\n{command.Output}{command.Error}");
        return command.Output;
    }

    /// <summary>Retries a command until it succeeds and its output satisfies the condition.</summary>
    public async Task<string> UntilAsync(Func<string, bool> fits, params string[] arguments)
    {
        Command last = new(-1, "", "");
        int attempts = 0;
        await Eventually.HoldsAsync(async () =>
            {
                // Each attempt starts a process, so back off during a long wait.
                await Task.Delay(Math.Min(20 * attempts++, 200));
                last = await TryAsync(arguments);
                return last.ExitCode == 0 && fits(last.Output);
            },
            () => $"{string.Join(' ', arguments)}: {last.Output}{last.Error}");
        return last.Output;
    }
}
