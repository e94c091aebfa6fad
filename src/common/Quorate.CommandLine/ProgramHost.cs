using System.Runtime.Versioning;
using System.Text;
using Quorate.Diagnostics.Processes;
using Quorate.Diagnostics.Supervision;

namespace Quorate.CommandLine;

/// <summary>Prepares the process as each system needs it, and runs a program in it.</summary>
internal static class ProgramHost
{
    /// <summary>Runs the program and returns its exit code. This must be the first call of a program.</summary>
    /// <param name="mayBeService">Whether Windows may have started the program as a service.</param>
    public static int Run(Func<int> program, bool mayBeService)
    {
        ProcessWatchdog.OwnsProcess = true;
        if (OperatingSystem.IsWindows())
        {
            return RunOnWindows(() => RunAndReport(program), mayBeService);
        }

        StandardStreams.EnsureOpen();
        InheritedSignals.Prepare();
        JobControl.LeaveTerminalAlone();
        Pid1SignalHandler.ExitOnUnhandledSignals();
        if (!SystemLibraries.AreFound())
        {
            return ExitCodes.Error;
        }

        UnusedSignals.IgnoreAll();
        EscapingWriter.WrapStandardError();
        return RunAndReport(program);
    }

    /// <summary>
    /// Runs the program, and turns an unhandled I/O error, such as output to a full disk, into a message and exit code 1. Other
    /// exceptions go to the current <c>ProcessWatchdog</c>, if there is one, which logs them and exits.
    /// </summary>
    private static int RunAndReport(Func<int> program)
    {
        try
        {
            return program();
        }
        catch (IOException error)
        {
            TryConsole(() => Console.Error.WriteLine($"Error: {error.Message}"));
            return ExitCodes.Error;
        }
        catch (Exception error) when (ProcessWatchdog.Current is { } guard)
        {
            guard.Exit("main", error);
            return ExitCodes.Error;
        }
    }

    /// <summary>
    /// Runs the program with its console set to UTF-8 and its lines ending in a line feed, as on other systems.
    /// </summary>
    [SupportedOSPlatform("windows")]
    private static int RunOnWindows(Func<int> program, bool mayBeService)
    {
        // The code pages belong to the console, which outlives the program, so they are restored at the exit.
        var utf8 = new UTF8Encoding(encoderShouldEmitUTF8Identifier: false);
        if (!Console.IsOutputRedirected || !Console.IsErrorRedirected)
        {
            Encoding before = Console.OutputEncoding;
            Console.OutputEncoding = utf8;
            AppDomain.CurrentDomain.ProcessExit += (_, _) => TryConsole(() => Console.OutputEncoding = before);
        }

        if (!Console.IsInputRedirected)
        {
            Encoding before = Console.InputEncoding;
            Console.InputEncoding = utf8;
            AppDomain.CurrentDomain.ProcessExit += (_, _) => TryConsole(() => Console.InputEncoding = before);
        }

        Console.SetOut(new StreamWriter(Console.OpenStandardOutput(), utf8) { AutoFlush = true, NewLine = "\n" });
        EscapingWriter.WrapStandardError();
        return mayBeService ? WindowsService.Run(program) : program();
    }

    /// <summary>Uses the console, and ignores an I/O error.</summary>
    public static void TryConsole(Action action)
    {
        try
        {
            action();
        }
        catch (IOException)
        {
            // The console was closed, or the disk to which it is redirected is full.
        }
    }
}
