using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace Quorate.CommandLine;

/// <summary>Lets a program that was stopped by Ctrl-Z continue in the background.</summary>
[UnsupportedOSPlatform("windows")]
internal static class JobControl
{
    /// <summary>A registration ends when it is collected.</summary>
    private static readonly List<PosixSignalRegistration> s_registrations = [];

    /// <summary>
    /// At SIGCONT, .NET by default sets the modes of the terminal on standard input. If a background job does that, the kernel
    /// stops its whole process group again. So that default is cancelled, and code that changes a mode must renew it by itself.
    /// </summary>
    public static void LeaveTerminalAlone()
    {
        if (!Console.IsInputRedirected)
        {
            s_registrations.Add(PosixSignalRegistration.Create(PosixSignal.SIGCONT, signal => signal.Cancel = true));
        }
    }
}
