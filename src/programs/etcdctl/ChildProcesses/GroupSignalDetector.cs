using System.Diagnostics;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Etcdctl.ChildProcesses;

/// <summary>
/// Tells whether a SIGTERM was sent to this process alone or to its whole process group, which the signal itself does not say.
/// An idle helper in the group blocks SIGTERM, so that the signal stays visible as pending.
/// </summary>
/// <remarks>
/// The helper is "cat", which starts faster than this program, and is spared by "kill $(pidof etcdctl)". Neither wrong answer
/// releases a lock early: the command then gets SIGTERM twice, or runs to its end.
/// </remarks>
internal sealed class GroupSignalDetector(HelperProcess helper) : IDisposable
{
    /// <summary>How much later the group may get the signal. "timeout" and systemd signal their own child first.</summary>
    public static readonly TimeSpan LongestLag = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(10);

    public int HelperId => helper.Id;

    /// <summary>Whether the group has got a signal that a terminal sends. A hangup under "nohup" does not count.</summary>
    public bool HasTerminalSignal =>
        ProcessTable.IsPending(helper.Id, UnixProcess.Hangup, UnixProcess.Interrupt, UnixProcess.Quit);

    /// <summary>
    /// Call this after the command has started, so that the command has got every signal that the helper has. Returns null unless
    /// this process is a program on Linux that can start "cat".
    /// </summary>
    public static GroupSignalDetector? TryStart()
    {
        if (!OperatingSystem.IsLinux() || !ProcessWatchdog.OwnsProcess)
        {
            return null;
        }

        try
        {
            return new(HelperProcess.Start(["/bin/cat"], new Dictionary<string, string> { ["LC_ALL"] = "C" },
                hasOwnSession: false));
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>Whether the group has got SIGTERM, or gets it in a moment. It ends the helper, so it answers only once.</summary>
    /// <param name="hurry">Ends the wait for the signal.</param>
    public async Task<bool> DetectAsync(CancellationToken hurry)
    {
        using (helper)
        {
            long start = Stopwatch.GetTimestamp();
            while (!HasSignal() && !hurry.IsCancellationRequested && Stopwatch.GetElapsedTime(start) < LongestLag)
            {
                await Task.Delay(s_pause, hurry).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            return HasSignal();
        }
    }

    /// <summary>Whether the group has got this signal so far.</summary>
    public bool HasGot(int signal) => ProcessTable.IsPending(helper.Id, signal);

    public void Dispose() => helper.Dispose();

    private bool HasSignal() => HasGot(UnixProcess.Terminate);
}
