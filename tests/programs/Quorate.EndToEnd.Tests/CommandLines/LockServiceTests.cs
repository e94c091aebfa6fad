using System.Globalization;
using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Etcdctl.ChildProcesses;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>What the signals of a supervisor or a terminal do to "etcdctl lock" and its command.</summary>
[LinuxOnly]
public sealed class LockServiceTests(OneMember member) : IClassFixture<OneMember>, IDisposable
{
    /// <summary>Runs until the file in its first argument is deleted, and only reports SIGTERM.</summary>
    private const string Step =
        """trap 'echo asked' TERM; echo step=$$.; while [ -e "$0" ]; do sleep 0.02; done; echo finished""";

    /// <summary>A shell that waits for the step, and that SIGTERM ends at once.</summary>
    private const string Script = """echo script=$$.; sh -c "$1" "$0"; :""";

    private readonly string _marker = Path.GetTempFileName();

    public void Dispose() => File.Delete(_marker);

    /// <summary>A signal for the whole process group may reach the script first, which the second case stands for.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task After_SIGTERM_the_lock_is_held_until_the_step_of_a_script_has_ended(bool reachesScript)
    {
        await using RunningProgram holder = Start(Script);
        await IdAsync(holder, "step");

        UnixProcess.Signal(reachesScript ? await IdAsync(holder, "script") : holder.Id, UnixProcess.Terminate);

        await holder.PrintedAsync("asked");
        await FinishAsync(holder, 255);
    }

    /// <summary>The command goes on for longer than the longest grace period.</summary>
    [Fact]
    public async Task A_hangup_leaves_the_command_running_and_its_lock_held()
    {
        await using RunningProgram holder = Start($"kill -HUP $PPID; sleep 11; {Script}", "--ttl=100");
        await holder.PrintedAsync("step=");

        await FinishAsync(holder, 0);
        Assert.DoesNotContain("asked", holder.Output, StringComparison.Ordinal);
    }

    /// <summary>
    /// After a SIGTERM, the step is no longer a descendant of the script. The script also leaves an orphan: once
    /// etcdctl has reaped that, it has told its guard of the script.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_step_that_ignores_SIGTERM_ends_when_etcdctl_is_killed(bool terminatesFirst)
    {
        await using RunningProgram holder = Start($"(sleep 600 & echo orphan=$!.); {Script}");
        int step = await IdAsync(holder, "step"), orphan = await IdAsync(holder, "orphan");
        UnixProcess.Signal(orphan, UnixProcess.Kill);
        await Eventually.HoldsAsync(() => !UnixProcess.Exists(orphan));
        if (terminatesFirst)
        {
            holder.Signal(UnixProcess.Terminate);
            await holder.PrintedAsync("asked");
        }

        holder.Signal(UnixProcess.Kill);

        await Eventually.HoldsAsync(() => !ProcessTable.IsRunning(step), () => holder.Output);
    }

    [Fact]
    public async Task Without_kill_on_loss_the_command_has_no_guard()
    {
        await using RunningProgram holder = Start(Script, "--kill-on-loss=false");
        await IdAsync(holder, "script");

        Assert.DoesNotContain(new ProcessTable().ChildrenOf(holder.Id),
            child => File.ReadAllText($"/proc/{child}/cmdline").Contains(CommandGuard.Argument, StringComparison.Ordinal));
        await FinishAsync(holder, 0);
    }

    [Theory]
    [InlineData("""sh -c "$1" "$0" > /dev/null 2>&1 & echo left=$!.; until [ -e "$0.end" ]; do sleep 0.02; done""", false)]
    [InlineData("""(setsid sh -c 'echo left=$$.; exec sh -c "$1" "$0" > /dev/null 2>&1' "$0" "$1" &); exec sleep 600""", true)]
    public async Task A_background_job_outlives_a_normal_end_and_a_daemon_outlives_a_stop(string script, bool stops)
    {
        await using RunningProgram holder = Start(script);
        int left = await IdAsync(holder, "left");
        await File.WriteAllTextAsync($"{_marker}.end", "");
        if (stops)
        {
            await Eventually.HoldsAsync(() => new ProcessTable().ChildrenOf(holder.Id).Contains(left));
            holder.Signal(UnixProcess.Terminate);
        }

        int code = await holder.ExitAsync();

        File.Delete($"{_marker}.end");
        Assert.Equal((stops ? 255 : 0, true), (code, ProcessTable.IsRunning(left)));
    }

    private static async Task<int> IdAsync(RunningProgram holder, string name)
    {
        Match Find() => Regex.Match(holder.Output, $@"{name}=(\d+)\.");
        await Eventually.HoldsAsync(() => Find().Success, () => holder.Output);
        return int.Parse(Find().Groups[1].Value, CultureInfo.InvariantCulture);
    }

    private RunningProgram Start(string script, params string[] flags) =>
        member.Start(["lock", .. flags, _marker, "--", "sh", "-c", script, _marker, Step]);

    private Task<string> HoldersAsync() => member.Ctl.RunAsync("get", _marker, "--prefix", "--keys-only");

    /// <summary>Checks that the lock is held, lets the step finish, and checks that the lock is then released.</summary>
    private async Task FinishAsync(RunningProgram holder, int code)
    {
        Assert.NotEqual("", await HoldersAsync());
        File.Delete(_marker);
        Assert.Equal(code, await holder.ExitAsync());
        Assert.Contains("finished", holder.Output, StringComparison.Ordinal);
        Assert.Equal("", await HoldersAsync());
    }
}
