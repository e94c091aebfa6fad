using System.Globalization;
using System.Runtime.Versioning;
using Quorate.Etcdctl.ChildProcesses;

namespace Quorate.Tools.Tests;

/// <summary>How a script and the step that it runs are stopped.</summary>
[NotOnWindows]
public sealed class ChildProcessTests : IDisposable
{
    /// <summary>Writes its ID into a file, and runs until that is deleted. It notes each SIGTERM in another file.</summary>
    private const string Step = """
        trap 'echo >> "$0.signals"' TERM; echo $$ > "$0.new"; mv "$0.new" "$0"
        while [ -e "$0" ]; do sleep 0.02; done 2> /dev/null; touch "$0.done"
        """;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("quorate-child-");
    private readonly CancellationTokenSource _terminate = new();
    private readonly CancellationTokenSource _kill = new();

    private string Marker => Path.Combine(_folder.FullName, "running");

    public void Dispose()
    {
        _folder.Delete(recursive: true);
        _terminate.Dispose();
        _kill.Dispose();
    }

    [Fact]
    public async Task SIGTERM_reaches_the_step_once_and_the_step_may_outlast_the_grace_period()
    {
        (Task<(int, string?)> running, _) = await StartAndTerminateAsync();
        Assert.False(running.IsCompleted);

        File.Delete(Marker);

        Assert.Equal((255, "signal: terminated"), await running);
        Assert.True(File.Exists($"{Marker}.done"));
        Assert.Equal("\n", await File.ReadAllTextAsync($"{Marker}.signals"));
    }

    [Fact]
    public async Task A_step_that_has_outlived_its_script_can_still_be_killed()
    {
        (Task running, int step) = await StartAndTerminateAsync();
        Assert.True(ProcessTable.IsRunning(step));

        await _kill.CancelAsync();

        await running;
        await Eventually.HoldsAsync(() => !ProcessTable.IsRunning(step));
        Assert.False(File.Exists($"{Marker}.done"));
    }

    [Theory]
    [InlineData(UnixFileMode.UserRead, "permission denied")]
    [InlineData(UnixFileMode.UserRead | UnixFileMode.UserExecute, "exec format error")]
    [LinuxOnly]
    [SupportedOSPlatform("linux")]
    public void A_file_that_cannot_be_started_is_not_called_missing(UnixFileMode mode, string reason)
    {
        File.WriteAllText(Marker, "echo a script without its first line\n");
        File.SetUnixFileMode(Marker, mode);

        (_, string? fault) = ChildProcess.Run([Marker], new Dictionary<string, string>());

        Assert.Equal($"fork/exec {Marker}: {reason}", fault);
    }

    /// <summary>The child ends only after its parent has become "sleep", which reaps nobody.</summary>
    [Fact]
    [LinuxOnly]
    public async Task A_zombie_does_not_count_as_running()
    {
        const string Child =
            """until grep -q sleep /proc/$PPID/comm; do sleep 0.02; done; echo $$ > "$0.new"; mv "$0.new" "$0";""";
        Task running = Start("""sh -c "$1" "$0" & exec sleep 600""", Child);
        int child = await ReadIdAsync();

        await Eventually.HoldsAsync(() => !ProcessTable.IsRunning(child));

        Assert.True(UnixProcess.Exists(child));
        await _terminate.CancelAsync();
        await running;
    }

    private async Task<(Task<(int, string?)> Running, int Step)> StartAndTerminateAsync()
    {
        Task<(int, string?)> running = Start("""sh -c "$1" "$0"; :""", Step);
        int step = await ReadIdAsync();
        await _terminate.CancelAsync();
        await Eventually.HoldsAsync(() => File.Exists($"{Marker}.signals"));
        return (running, step);
    }

    private Task<(int, string?)> Start(string script, string step) => ChildProcess
        .RunAsync(["sh", "-c", script, Marker, step], new Dictionary<string, string>(),
            new StopRules(TimeSpan.Zero, IsGuarded: false, _terminate.Token, _kill.Token))
        .WaitAsync(TimeSpan.FromMinutes(2));

    private async Task<int> ReadIdAsync()
    {
        await Eventually.HoldsAsync(() => File.Exists(Marker));
        return int.Parse(await File.ReadAllTextAsync(Marker), CultureInfo.InvariantCulture);
    }
}
