using System.Diagnostics;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Quorate.CommandLine;
using Quorate.Diagnostics.Processes;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Etcdctl.ChildProcesses;

/// <summary>
/// Runs a command as a shell does. On Unix, unlike .NET's Process, it distinguishes the exit code 137 from an end by SIGKILL, and
/// it passes arguments and environment byte by byte, even if they are not valid UTF-8.
/// </summary>
internal static class ChildProcess
{
    private const int NotFound = 2;
    private const int NotPermitted = 13;

    private static readonly string[] s_signals =
    [
        "", "hangup", "interrupt", "quit", "illegal instruction", "trace/breakpoint trap", "aborted", "bus error",
        "floating point exception", "killed", "user defined signal 1", "segmentation fault", "user defined signal 2",
        "broken pipe", "alarm clock", "terminated",
    ];

    /// <summary>Runs a command with an empty input until it ends. It shares this process's standard output and error.</summary>
    /// <param name="words">The program, which is searched in PATH, and its arguments.</param>
    /// <param name="environment">Environment variables in addition to those of this process.</param>
    /// <returns>
    /// The exit code, and null or an error message in the wording of Go's tools: "exit status 3", "signal: killed" (code 255), or
    /// the reason why the command could not be started (code 1).
    /// </returns>
    public static (int Code, string? Fault) Run(IReadOnlyList<string> words, IReadOnlyDictionary<string, string> environment)
    {
        using SafeFileHandle input = File.OpenNullHandle();
        if (OperatingSystem.IsWindows())
        {
            return WindowsChildProcess.Run(words, environment, input, CancellationToken.None);
        }

        return Start(words, environment, input, out int process) is { } fault ? (ExitCodes.Error, fault)
            : Wait(process, reapsOthers: false, out _);
    }

    /// <summary>
    /// Like <see cref="Run"/>, for a command that reads this process's input and can be stopped. After a stop, or if a signal
    /// has ended the command, it returns only when the command's descendants have ended too, or were sent SIGKILL. A program may
    /// run only one such command.
    /// </summary>
    public static async Task<(int Code, string? Fault)> RunAsync(IReadOnlyList<string> words,
        IReadOnlyDictionary<string, string> environment, StopRules rules)
    {
        if (OperatingSystem.IsWindows())
        {
            return await WindowsChildProcess.RunAsync(words, environment, rules.Kill).ConfigureAwait(false);
        }

        bool adopts = ProcessWatchdog.OwnsProcess && ProcessTable.TryAdoptOrphans();
        using CommandGuard? guard = rules.IsGuarded ? CommandGuard.TryStart(rules.Grace) : null;
        if (Start(words, environment, input: null, out int process) is { } fault)
        {
            return (ExitCodes.Error, fault);
        }

        guard?.Track([process]);
        using GroupSignalDetector? detector = GroupSignalDetector.TryStart();
        var tree = new ProcessTree([process], guard is null ? null : guard.Track)
        {
            AdoptedSince = adopts ? ProcessTable.StartOf(process) : null,
            Helper = detector?.HelperId,
        };
        int signal = 0;
        Task<(int Code, string? Fault)> exit = Task.Run(() => Wait(process, adopts, out signal));
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(rules.Terminate, rules.Kill);
        await ((Task)exit).WaitAsync(stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // A SIGTERM for the whole process group can end a shell before this process has handled its own, while the shell's step
        // is still shutting down. So that end counts as a stop too, and so does one by Ctrl-\, which steps such as a JVM survive.
        // After a crash of the command, its steps have got no signal. They would keep the lock from a standby for ever.
        bool hasCrashed = signal is not (0 or UnixProcess.Hangup or UnixProcess.Interrupt) && detector?.HasGot(signal) != true;
        bool endsSteps = stop.IsCancellationRequested || signal is UnixProcess.Terminate or UnixProcess.Quit || hasCrashed;

        // A command that catches Ctrl-C or a hangup ends with a code of failure instead of the signal.
        if (!endsSteps && await exit.ConfigureAwait(false) is { Code: not 0 }
            && (signal != 0 || detector is { HasTerminalSignal: true }))
        {
            endsSteps = !await WaitForStepsAsync(tree, signal, rules, stop.Token).ConfigureAwait(false);
        }

        if (endsSteps)
        {
            bool hasGroupSignal = detector is not null && await detector.DetectAsync(rules.Kill).ConfigureAwait(false);
            await tree.EndAsync(rules.Grace, hasGroupSignal, rules.Kill).ConfigureAwait(false);
        }

        return await exit.ConfigureAwait(false);
    }

    /// <summary>
    /// Replaces this process with a program, which keeps its id, environment and standard streams. Returns only if that fails.
    /// Windows cannot do that, so there the program runs as a child, and this process exits with its code.
    /// </summary>
    /// <param name="words">The program, which is searched in PATH, and its arguments.</param>
    /// <returns>Why the program could not be started; null if it does not exist.</returns>
    internal static string? Replace(IReadOnlyList<string> words)
    {
        if (OperatingSystem.IsWindows())
        {
            return WindowsChildProcess.Replace(words);
        }

        int error = UnixProcess.Replace(words);
        return error == NotFound ? null : Marshal.GetPInvokeErrorMessage(error);
    }

    /// <summary>
    /// Waits for the steps that have outlived a command, and sends them nothing, because they may be cleaning up. Returns false
    /// if a stop or a later Ctrl-C has ended the wait.
    /// </summary>
    /// <param name="signal">The signal that has ended the command, or 0.</param>
    private static async Task<bool> WaitForStepsAsync(ProcessTree tree, int signal, StopRules rules, CancellationToken stop)
    {
        // The SIGINT that has ended the command may not have been counted yet, and "timeout" sends this process two.
        long start = Stopwatch.GetTimestamp();
        await tree.WaitAsync(() => Stopwatch.GetElapsedTime(start) < GroupSignalDetector.LongestLag, stop).ConfigureAwait(false);
        int interrupts = Math.Max(rules.CountInterrupts(), signal == UnixProcess.Interrupt ? 1 : 0);
        if (tree.Processes.Count > 0 && !stop.IsCancellationRequested)
        {
            string line = $"Holding the lock until the command's other processes end ({string.Join(", ", tree.Processes)}); "
                + "Ctrl-C or SIGTERM sends them SIGTERM";
            ProgramHost.TryConsole(() => Console.Error.WriteLine(line));
            await tree.WaitAsync(() => rules.CountInterrupts() <= interrupts, stop).ConfigureAwait(false);
        }

        return tree.Processes.Count == 0;
    }

    /// <summary>Returns null, or why the command could not be started.</summary>
    private static string? Start(IReadOnlyList<string> words, IReadOnlyDictionary<string, string> environment,
        SafeFileHandle? input, out int process)
    {
        if (ProcessWatchdog.OwnsProcess)
        {
            InheritedSignals.KeepChildStatus();
        }

        int error = UnixProcess.Start(words, environment, input, out process);
        if (error == 0)
        {
            return null;
        }

        return error is NotFound or NotPermitted && !words[0].Contains('/', StringComparison.Ordinal)
            ? $"exec: {GoText.Quote(words[0])}: executable file not found in $PATH"
            : $"fork/exec {words[0]}: {Marshal.GetPInvokeErrorMessage(error).ToLowerInvariant()}";
    }

    /// <param name="reapsOthers">Whether to reap adopted orphans meanwhile, which would otherwise stay as zombies.</param>
    /// <param name="signal">The signal that has ended the process, or 0.</param>
    private static (int Code, string? Fault) Wait(int process, bool reapsOthers, out int signal)
    {
        int ended, status;
        do
        {
            ended = UnixProcess.Wait(reapsOthers ? UnixProcess.AnyChild : process, out status);
        }
        while (ended >= 0 && ended != process);

        signal = ended < 0 ? 0 : status & 0x7f;
        if (ended < 0)
        {
            return (ExitCodes.Error, $"wait: {Marshal.GetLastPInvokeErrorMessage()}");
        }

        int code = (status >> 8) & 0xff;
        if (signal == 0)
        {
            return (code, code == 0 ? null : $"exit status {code}");
        }

        string cause = signal < s_signals.Length ? s_signals[signal] : $"signal {signal}";
        return (255, $"signal: {cause}{((status & 0x80) != 0 ? " (core dumped)" : "")}");
    }
}
