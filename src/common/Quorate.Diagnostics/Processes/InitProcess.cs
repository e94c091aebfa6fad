using System.Runtime.InteropServices;

namespace Quorate.Diagnostics.Processes;

/// <summary>
/// Linux takes no default action on a signal to process 1. Without a substitute, the command of a container would ignore Ctrl-C
/// and SIGTERM, and be killed after the grace period.
/// </summary>
internal static partial class InitProcess
{
    private const int SignalBase = 128;

    private static readonly List<PosixSignalRegistration> s_registrations = [];

    /// <summary>Must precede the program's own handlers: .NET calls the newest first, so these can still cancel.</summary>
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
