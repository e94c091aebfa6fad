using System.Globalization;
using System.Runtime.InteropServices;

namespace Quorate.CommandLine;

/// <summary>
/// Ignores signals that a program does not use, such as SIGUSR1. By default they would end the process, so a script that signals
/// every daemon would stop the members of a cluster.
/// </summary>
internal static partial class UnusedSignals
{
    private const int Ignore = 1;
    private const int Last = 64;

    /// <summary>
    /// The signals that must keep their effect on Linux: HUP, INT, QUIT, ILL, TRAP, ABRT, BUS, FPE, KILL, SEGV, PIPE, TERM, CHLD,
    /// CONT, STOP, TSTP, TTIN, TTOU, URG, WINCH, SYS, and the two that the C library uses internally.
    /// </summary>
    private static readonly HashSet<int> s_used = [1, 2, 3, 4, 5, 6, 7, 8, 9, 11, 13, 15, 17, 18, 19, 20, 21, 22, 23, 28,
        31, 32, 33];

    /// <summary>The signals that <see cref="IgnoreAll"/> ignores. Child processes get the default action, as in Go.</summary>
    internal static List<int> Ignored { get; } = [];

    /// <summary>
    /// On Linux, ignores the signals that have no use in the program, such as SIGUSR1, unless .NET handles them. Call this at the
    /// start of a program.
    /// </summary>
    public static void IgnoreAll()
    {
        if (!OperatingSystem.IsLinux() || !File.Exists("/proc/self/status"))
        {
            return;
        }

        // .NET has installed its own handlers, which must stay. The line SigCgt has a bit for each signal that has a handler.
        const string Caught = "SigCgt:";
        string? line = File.ReadLines("/proc/self/status").FirstOrDefault(each =>
            each.StartsWith(Caught, StringComparison.Ordinal));
        ulong handled = line is null ? ulong.MaxValue : ulong.Parse(line.AsSpan(Caught.Length).Trim(), NumberStyles.HexNumber,
            CultureInfo.InvariantCulture);
        for (int number = 1; number <= Last; number++)
        {
            if (!s_used.Contains(number) && (handled >> (number - 1) & 1) == 0)
            {
                _ = Handle(number, Ignore);
                Ignored.Add(number);
            }
        }
    }

    [LibraryImport("libc", EntryPoint = "signal")]
    private static partial nint Handle(int signal, nint action);
}
