using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;
using Quorate.CommandLine;
using Quorate.Diagnostics.Processes;

namespace Quorate.Etcdctl.ChildProcesses;

/// <summary>What <see cref="ChildProcess"/> does on Windows, which has neither signals nor a way to replace a process.</summary>
[SupportedOSPlatform("windows")]
internal static class WindowsChildProcess
{
    private const int FileNotFound = 2;
    private const int PathNotFound = 3;

    /// <summary>Runs a command that reads this process's standard input.</summary>
    public static Task<(int Code, string? Fault)> RunAsync(IReadOnlyList<string> words,
        IReadOnlyDictionary<string, string> environment, CancellationToken stop) =>
        Task.Run(() => Run(words, environment, input: null, stop), CancellationToken.None);

    public static (int Code, string? Fault) Run(IReadOnlyList<string> words, IReadOnlyDictionary<string, string> environment,
        SafeFileHandle? input, CancellationToken stop)
    {
        // KillOnParentExit would also end a service that the command has started, when this process exits normally.
        var start = new ProcessStartInfo(words[0], words.Skip(1)) { StandardInputHandle = input };
        foreach ((string name, string value) in environment)
        {
            start.Environment[name] = value;
        }

        try
        {
            int code = Wait(start, stop);
            return (code, code == 0 ? null : $"exit status {code}");
        }
        catch (Exception error) when (error is Win32Exception or InvalidOperationException)
        {
            return (ExitCodes.Error, $"exec: {GoText.Quote(words[0])}: {Reason(error) ?? "executable file not found in %PATH%"}");
        }
    }

    /// <summary>Runs a program and ends this process with its exit code. Ctrl-C reaches both, and a kill ends both.</summary>
    public static string? Replace(IReadOnlyList<string> words)
    {
        try
        {
            using var signals = new StopSignals(signal => signal.Cancel = true);
            var start = new ProcessStartInfo(words[0], words.Skip(1)) { KillOnParentExit = true };
            Environment.Exit(Wait(start, CancellationToken.None));
            throw new UnreachableException();
        }
        catch (Win32Exception error)
        {
            return Reason(error);
        }
    }

    private static int Wait(ProcessStartInfo start, CancellationToken stop)
    {
        using Process process = Process.Start(start)!;
        using CancellationTokenRegistration stopping = stop.Register(() => process.Kill(entireProcessTree: true));
        process.WaitForExit();
        return process.ExitCode;
    }

    /// <summary>Why a program could not be started; null if it does not exist.</summary>
    private static string? Reason(Exception error) =>
        error is Win32Exception { NativeErrorCode: FileNotFound or PathNotFound } ? null : error.Message;
}
