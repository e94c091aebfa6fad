using System.Runtime.InteropServices;

namespace Quorate.Diagnostics.Processes;

/// <summary>
/// Handles signals that the parent process left ignored in the way that Go programs do. A shell script starts its background jobs
/// with SIGINT ignored, and .NET never handles a signal that was ignored at the start. In Go, SIGINT stays ignored only until the
/// program registers a handler, and SIGTERM is never ignored.
/// </summary>
internal static partial class InheritedSignals
{
    private const int Interrupt = 2;
    private const int Terminate = 15;
    private const int ChildOnLinux = 17;
    private const int ChildOnMacOS = 20;
    private const int Default = 0;
    private const int Ignore = 1;

    /// <summary>Room for a struct sigaction on any system. Its first word is the handler.</summary>
    private const int ActionWords = 64;

    /// <summary>
    /// The action that .NET installed for SIGINT, saved for <c>EnableInterrupt</c>, and a registration that keeps .NET's handler
    /// in use. Null unless the process was started with SIGINT ignored.
    /// </summary>
    private static (nint[] Action, PosixSignalRegistration Registration)? s_interrupt;

    /// <summary>
    /// Resets an ignored SIGTERM to its default action. If SIGINT is ignored, lets .NET install its handler, saves that handler
    /// for <c>EnableInterrupt</c>, and ignores the signal again. This must be called before any use of the console or of signals,
    /// because .NET looks at the inherited actions only once.
    /// </summary>
    public static void Prepare()
    {
        if (ActionOf(Terminate)[0] == Ignore)
        {
            _ = SetHandler(Terminate, Default);
        }

        if (ActionOf(Interrupt)[0] == Ignore)
        {
            _ = SetHandler(Interrupt, Default);
            var registration = PosixSignalRegistration.Create(PosixSignal.SIGINT, _ => { });
            s_interrupt = (ActionOf(Interrupt), registration);
            _ = SetHandler(Interrupt, Ignore);
        }
    }

    /// <summary>
    /// If the process was started with SIGINT ignored, restores the handler that <c>Prepare</c> has saved, so that the signal
    /// reaches the program from now on.
    /// </summary>
    public static void EnableInterrupt()
    {
        if (s_interrupt is { } saved)
        {
            _ = ExchangeAction(Interrupt, saved.Action, null);
        }
    }

    /// <summary>
    /// Resets SIGCHLD to its default action, so that waitpid can get the exit status of child processes. If the signal is
    /// ignored, or in process 1, the kernel or .NET would discard that status. .NET's Process class cannot wait for a child
    /// afterwards.
    /// </summary>
    public static void KeepChildStatus() => _ = SetHandler(OperatingSystem.IsLinux() ? ChildOnLinux : ChildOnMacOS, Default);

    private static nint[] ActionOf(int signal)
    {
        nint[] action = new nint[ActionWords];
        _ = ExchangeAction(signal, null, action);
        return action;
    }

    [LibraryImport("libc", EntryPoint = "sigaction")]
    private static partial int ExchangeAction(int signal, [In] nint[]? action, [Out] nint[]? previous);

    [LibraryImport("libc", EntryPoint = "signal")]
    private static partial nint SetHandler(int signal, nint handler);
}
