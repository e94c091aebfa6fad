using System.Runtime.InteropServices;

namespace Quorate.CommandLine;

/// <summary>
/// Starts the program anew within its process, with the same id and arguments, for changes that .NET notices only at its start.
/// It works only on Linux. If it cannot restart the program, it returns.
/// </summary>
internal static unsafe partial class ProcessRestarter
{
    private const string Arguments = "/proc/self/cmdline";

    public static bool IsPossible => OperatingSystem.IsLinux() && File.Exists(Arguments);

    /// <summary>Restarts with a further environment variable. It returns if that variable is already set.</summary>
    public static void RestartWith(string variable, string value)
    {
        if (IsPossible && Environment.GetEnvironmentVariable(variable) is null && SetVariable(variable, value, overwrite: 1) == 0)
        {
            Restart();
        }
    }

    public static void Restart()
    {
        byte[] line = File.ReadAllBytes(Arguments);
        fixed (byte* text = line)
        {
            var arguments = new byte*[line.AsSpan().Count((byte)0) + 1];
            for (int index = 0, start = 0; index < arguments.Length - 1; index++)
            {
                arguments[index] = text + start;
                start += line.AsSpan(start).IndexOf((byte)0) + 1;
            }

            fixed (byte** first = arguments)
            {
                // The process takes the name of this file, by which operators look for it. So the link is only the fallback.
                _ = Execute(Environment.ProcessPath ?? "", first);
                _ = Execute("/proc/self/exe", first);
            }
        }
    }

    [LibraryImport("libc", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetVariable(string name, string value, int overwrite);

    [LibraryImport("libc", EntryPoint = "execv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Execute(string path, byte** arguments);
}
