using System.Globalization;
using System.Runtime.InteropServices;

namespace Quorate.Etcdctl.ChildProcesses;

/// <summary>Tells which running process is whose child: on Linux from a snapshot of /proc, and on macOS from libproc.</summary>
internal sealed partial class ProcessTable
{
    private const int SetChildSubreaper = 36;

    private readonly ILookup<int, Entry> _byParent =
        ListAll().Select(Read).OfType<Entry>().Where(entry => !entry.HasEnded).ToLookup(entry => entry.Parent);

    /// <summary>False if /proc is missing, or has the IDs of another PID namespace.</summary>
    private static bool HasProc { get; } = new FileInfo("/proc/self").LinkTarget == $"{Environment.ProcessId}";

    /// <summary>A zombie counts as ended, because the first process of a container may never reap it.</summary>
    public static bool IsRunning(int process) => Read(process) is { } entry ? !entry.HasEnded : UnixProcess.Exists(process);

    /// <summary>When a process was started, in clock ticks since the boot; null if that is unknown.</summary>
    public static long? StartOf(int process) => Read(process)?.Start;

    /// <summary>Whether a process has got one of these signals, which it blocks but does not ignore. False if unknown.</summary>
    public static bool IsPending(int process, params int[] signals)
    {
        string status = ReadFile(process, "status");
        ulong pending = Mask("ShdPnd") & ~Mask("SigIgn");
        return signals.Any(signal => (pending >> (signal - 1) & 1) != 0);

        ulong Mask(string name) => status.Split($"\n{name}:\t") is [_, string rest]
            ? ulong.Parse(rest.Split('\n')[0], NumberStyles.HexNumber, CultureInfo.InvariantCulture) : 0;
    }

    /// <summary>On Linux, makes this process the parent of its descendants whose own parent ends. It must reap them.</summary>
    public static bool TryAdoptOrphans() => OperatingSystem.IsLinux() && Control(SetChildSubreaper, 1, 0, 0, 0) == 0;

    public IEnumerable<int> ChildrenOf(int parent) =>
        OperatingSystem.IsMacOS() ? ChildrenOnMacOS(parent) : _byParent[parent].Select(entry => entry.Id);

    /// <summary>
    /// Lists the children of this process that a command may have left behind. That excludes older ones, such as the reader of a
    /// shell's process substitution, and daemons, which have left the session in order to outlive the command.
    /// </summary>
    /// <param name="start">The <see cref="StartOf"/> of the command.</param>
    public IEnumerable<int> OrphansSince(long start)
    {
        int? session = Read(Environment.ProcessId)?.Session;
        return _byParent[Environment.ProcessId].Where(entry => entry.Start >= start && entry.Session == session)
            .Select(entry => entry.Id);
    }

    private static IEnumerable<int> ListAll() => !HasProc ? []
        : Directory.GetDirectories("/proc").Select(path => Path.GetFileName(path)).Where(name => name.All(char.IsAsciiDigit))
            .Select(name => int.Parse(name, CultureInfo.InvariantCulture));

    private static Entry? Read(int process)
    {
        // The line is "ID (NAME) STATE PARENT ...", and the name may contain anything. Fields are numbered as in proc(5).
        // A process whose first thread has ended has the state of a zombie, even while its other threads run.
        string[] fields = ReadFile(process, "stat").Split(") ")[^1].Split(' ');
        long Field(int number) => long.Parse(fields[number - 3], CultureInfo.InvariantCulture);
        return fields.Length < 20 ? null : new Entry(process, Parent: (int)Field(4), Session: (int)Field(6), Start: Field(22),
            HasEnded: fields[0] is "Z" or "X" && Field(20) <= 1);
    }

    /// <summary>Returns an empty text if the file cannot be read, as after the end of the process.</summary>
    private static string ReadFile(int process, string name)
    {
        try
        {
            return HasProc ? File.ReadAllText($"/proc/{process}/{name}") : "";
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }

    private static IEnumerable<int> ChildrenOnMacOS(int parent)
    {
        for (int room = 256; ; room *= 2)
        {
            int[] children = new int[room];
            _ = ListChildren(parent, children, room * sizeof(int));
            if (children[^1] == 0)
            {
                return children.Where(child => child > 0);
            }
        }
    }

    [LibraryImport("/usr/lib/libproc.dylib", EntryPoint = "proc_listchildpids")]
    private static partial int ListChildren(int parent, Span<int> children, int bytes);

    [LibraryImport("libc", EntryPoint = "prctl")]
    private static partial int Control(int option, nint second, nint third, nint fourth, nint fifth);

    private sealed record Entry(int Id, int Parent, int Session, long Start, bool HasEnded);
}
