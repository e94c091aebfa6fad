using System.Text.Json;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Starts and restarts "etcdutl backup run", and runs the other backup commands on its folder.</summary>
/// <param name="source">The flags for connecting to the cluster, such as --endpoints.</param>
public sealed class RunningBackup(string folder, params string[] source) : IAsyncDisposable
{
    private readonly List<string> _outputs = [];

    public string Folder => folder;

    /// <summary>The path of etcdutl. A test may change it before a start.</summary>
    public string Executable { get; set; } = Programs.Etcdutl;

    /// <summary>The network namespace from which the backup reaches the cluster; null for the machine's own.</summary>
    public string? NetworkNamespace { get; init; }

    public RunningProgram? Program { get; private set; }

    /// <summary>The output of all "etcdutl backup run" processes that this object has started.</summary>
    public string Output => string.Join('\n', _outputs.Append(Program?.Output ?? ""));

    public void Start(params string[] options)
    {
        _outputs.Add(Program?.Output ?? "");
        Program = RunningProgram.Start(Executable,
            ["backup", "run", "--to", folder, "--save-interval=200ms", .. source, .. options], NetworkNamespace);
    }

    public Task<Command> RunAsync(string command, params string[] options) =>
        Command.RunAsync(Executable, ["backup", command, folder, .. options]);

    /// <summary>Returns each contiguous range of revisions that can be restored from the backup.</summary>
    public async Task<IReadOnlyList<(long From, long To)>> ListAsync()
    {
        Command listed = await RunAsync("list", "--write-out=json");
        return listed.ExitCode != 0 ? [] : [.. JsonDocument.Parse(listed.Output).RootElement.EnumerateArray()
            .Select(part => (part.GetProperty("fromRevision").GetInt64(), part.GetProperty("toRevision").GetInt64()))];
    }

    /// <summary>Waits until a revision can be restored.</summary>
    public async Task HasAsync(long revision)
    {
        IReadOnlyList<(long From, long To)> parts = [];
        await Eventually.HoldsAsync(
            async () => (parts = await ListAsync()).Any(part => part.From <= revision && revision <= part.To),
            () => $"revision {revision} is not in the backup, which has {string.Join(", ", parts)}:\n{Output}");
    }

    /// <summary>Waits until the backup contains all changes up to the given time.</summary>
    public Task HasAsync(DateTime time) => Eventually.HoldsAsync(async () =>
        JsonDocument.Parse((await RunAsync("list", "--write-out=json")).Output).RootElement.EnumerateArray().Last()
            .GetProperty("to").GetDateTime() >= time, () => $"nothing since {time:O}:\n{Output}");

    /// <summary>
    /// Waits until "etcdutl backup verify" reports that the backup's hash at the given revision matches the cluster's.
    /// </summary>
    public Task HasHashAsync(long revision)
    {
        Command? verified = null;
        return Eventually.HoldsAsync(async () => (verified = await RunAsync("verify")).Output
            .Contains($"revision {revision} has the cluster's hash", StringComparison.Ordinal), () => $"{verified}\n{Output}");
    }

    /// <summary>Waits until the output contains a text.</summary>
    public Task SaysAsync(string text) => Eventually.HoldsAsync(() =>
        Task.FromResult(Program!.Output.Contains(text, StringComparison.Ordinal)), () => $"no \"{text}\" in:\n{Output}");

    public ValueTask DisposeAsync() => Program?.DisposeAsync() ?? default;
}
