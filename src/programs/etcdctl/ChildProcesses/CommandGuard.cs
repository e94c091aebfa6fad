using System.Globalization;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Quorate.CommandLine;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Etcdctl.ChildProcesses;

/// <summary>
/// A second process of this program, which ends a command and its descendants if the first process dies, even by SIGKILL. It
/// reads the IDs of the command's processes from a pipe, whose end tells it of that death. Linux's own parent-death signal would
/// not do: it reaches a shell but not the shell's step, and a command loses it when it changes its user.
/// </summary>
/// <remarks>
/// The pipe carries 32-bit numbers, each written atomically: an ID when a process is found, and its negative when it has ended.
/// </remarks>
internal sealed partial class CommandGuard(int process, FileStream pipe) : IDisposable
{
    /// <summary>The first argument of the guard's process. The program must pass the second one to <see cref="Run"/>.</summary>
    public const string Argument = "--guard-command";

    private const int CloseOnExecute = 0x80000;

    private IReadOnlyList<int> _tracked = [];

    /// <summary>
    /// Starts a guard if this process is a program on Linux. If that fails, it only warns, because the command can run without.
    /// </summary>
    /// <param name="grace">The time between SIGTERM and SIGKILL.</param>
    public static CommandGuard? TryStart(TimeSpan grace)
    {
        if (!OperatingSystem.IsLinux() || !ProcessWatchdog.OwnsProcess)
        {
            return null;
        }

        Span<int> ends = stackalloc int[2];
        if (CreatePipe(ends, CloseOnExecute) != 0)
        {
            return Warn(Marshal.GetLastPInvokeError());
        }

        using var reader = new SafeFileHandle(ends[0], ownsHandle: true);
        var writer = new FileStream(new SafeFileHandle(ends[1], ownsHandle: true), FileAccess.Write, bufferSize: 0);

        // The link works even if an upgrade has replaced the file. It also gives the guard another name, so that it survives if
        // all processes of this program are killed by name. With diagnostics, .NET would leave files behind when it is killed.
        string[] assembly = Path.GetFileName(Environment.ProcessPath) == "dotnet" ? [Environment.GetCommandLineArgs()[0]] : [];
        int error = UnixProcess.Start(["/proc/self/exe", .. assembly, Argument, grace.ToString()],
            new Dictionary<string, string> { ["DOTNET_EnableDiagnostics"] = "0" }, ends[0], isDetached: true, out int process);
        if (error != 0)
        {
            writer.Dispose();
            return Warn(error);
        }

        return new CommandGuard(process, writer);
    }

    /// <summary>The guard's process. Returns its exit code.</summary>
    public static int Run(string grace)
    {
        List<int> processes = [];
        using var input = new FileStream(new SafeFileHandle(0, ownsHandle: false), FileAccess.Read);
        Span<byte> number = stackalloc byte[sizeof(int)];
        while (input.ReadAtLeast(number, number.Length, throwOnEndOfStream: false) == number.Length)
        {
            int id = BitConverter.ToInt32(number);
            if (id > 0)
            {
                processes.Add(id);
            }
            else
            {
                processes.Remove(-id);
            }
        }

        new ProcessTree(processes).EndAsync(TimeSpan.Parse(grace, CultureInfo.InvariantCulture), new(canceled: true))
            .GetAwaiter().GetResult();
        return ExitCodes.Success;
    }

    /// <summary>Tells the guard which processes to end. It finds their descendants by itself, but not their orphans.</summary>
    public void Track(IReadOnlyList<int> running)
    {
        try
        {
            foreach (int number in running.Except(_tracked).Concat(_tracked.Except(running).Select(id => -id)))
            {
                pipe.Write(BitConverter.GetBytes(number));
            }
        }
        catch (IOException)
        {
            // Somebody has killed the guard. This process can still end the command by itself.
        }

        _tracked = running;
    }

    /// <summary>Ends the guard, and leaves the command's processes alone.</summary>
    public void Dispose()
    {
        UnixProcess.KillChild(process);
        pipe.Dispose();
    }

    private static CommandGuard? Warn(int error)
    {
        Console.Error.WriteLine("Warning: if this process is killed, its command will continue, because no second process "
            + $"could be started to guard it: {Marshal.GetPInvokeErrorMessage(error)}");
        return null;
    }

    [LibraryImport("libc", EntryPoint = "pipe2", SetLastError = true)]
    private static partial int CreatePipe(Span<int> ends, int flags);
}
