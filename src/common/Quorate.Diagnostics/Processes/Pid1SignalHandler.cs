using System.Runtime.InteropServices;

namespace Quorate.Diagnostics.Processes;

/// <summary>
/// Makes process 1 exit on the signals that would end any other process. Linux applies no default action to signals for process
/// 1, so the command of a container would otherwise ignore Ctrl-C and SIGTERM, and be killed after the grace period.
/// </summary>
internal static partial class Pid1SignalHandler
{
    private const int SignalBase = 128;

    private static readonly List<PosixSignalRegistration> s_registrations = [];

    /// <summary>
    /// Registers the handlers that exit. It must be called before the program registers its own: .NET calls the newest handler
    /// first, so the program's handlers can then still cancel the exit.
    /// </summary>
    public static void ExitOnUnhandledSignals()
    {
        if (Environment.ProcessId == 1)
        {
            ExitOn(PosixSignal.SIGHUP, 1);
            ExitOn(PosixSignal.SIGINT, 2);
            ExitOn(PosixSignal.SIGQUIT, 3);
            ExitOn(PosixSignal.SIGTERM, 15);
        }
    }

    private static void ExitOn(PosixSignal signal, int number) =>
        s_registrations.Add(PosixSignalRegistration.Create(signal, context =>
        {
            if (!context.Cancel)
            {
                Exit(SignalBase + number);
            }
        }));

    [LibraryImport("libc", EntryPoint = "_exit")]
    private static partial void Exit(int code);
}
