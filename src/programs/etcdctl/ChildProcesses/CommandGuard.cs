using System.Globalization;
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
internal sealed class CommandGuard(HelperProcess helper) : IDisposable
{
    /// <summary>The first argument of the guard's process. The program must pass the second one to <see cref="Run"/>.</summary>
    public const string Argument = "--guard-command";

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

        // The link works even if an upgrade has replaced the file. It also gives the guard another name, so that it survives if
        // all processes of this program are killed by name. With diagnostics, .NET would leave files behind when it is killed.
        string[] assembly = Path.GetFileName(Environment.ProcessPath) == "dotnet" ? [Environment.GetCommandLineArgs()[0]] : [];
        try
        {
            // A session of its own keeps the guard alive if the whole process group is killed.
            return new CommandGuard(HelperProcess.Start(["/proc/self/exe", .. assembly, Argument, grace.ToString()],
                new Dictionary<string, string> { ["DOTNET_EnableDiagnostics"] = "0" }, hasOwnSession: true));
        }
        catch (IOException error)
        {
            Console.Error.WriteLine("Warning: if this process is killed, its command will continue, because no second process "
                + $"could be started to guard it: {error.Message}");
            return null;
        }
    }

    /// <summary>The guard's process. Returns its exit code.</summary>
    public static int Run(string grace)
    {
        List<int> processes = [];
        using var input = new FileStream(Console.OpenStandardInputHandle(), FileAccess.Read);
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

        new ProcessTree(processes).EndAsync(TimeSpan.Parse(grace, CultureInfo.InvariantCulture), hasGroupSignal: false,
            new(canceled: true)).GetAwaiter().GetResult();
        return ExitCodes.Success;
    }

    /// <summary>Tells the guard which processes to end. It finds their descendants by itself, but not their orphans.</summary>
    public void Track(IReadOnlyList<int> running)
    {
        try
        {
            foreach (int number in running.Except(_tracked).Concat(_tracked.Except(running).Select(id => -id)))
            {
                helper.Write(BitConverter.GetBytes(number));
            }
        }
        catch (IOException)
        {
            // Somebody has killed the guard. This process can still end the command by itself.
        }

        _tracked = running;
    }

    /// <summary>Ends the guard, and leaves the command's processes alone.</summary>
    public void Dispose() => helper.Dispose();
}
