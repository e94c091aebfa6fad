using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.ChildProcesses;

/// <summary>The calls of the C library that start, signal and wait for a process.</summary>
internal static partial class UnixProcess
{
    public const int Hangup = 1;
    public const int Interrupt = 2;
    public const int Quit = 3;
    public const int Kill = 9;
    public const int Terminate = 15;

    /// <summary>For <see cref="Wait"/>: any child of this process.</summary>
    public const int AnyChild = -1;

    private const int Probe = 0;
    private const int BrokenPipe = 13;
    private const int StandardSignals = 31;
    private const int NotPermitted = 1;
    private const int Interrupted = 4;
    private const int NoHang = 1;
    private const short SetDefaultActions = 0x04;
    private const short SetMask = 0x08;
    private const short SetSessionOnLinux = 0x80;

    /// <summary>The size in bytes reserved for each of the C library's structures; larger than on any system.</summary>
    private const int StructureSize = 1024;

    /// <summary>SIGTSTP, SIGTTIN and SIGTTOU.</summary>
    private static readonly int[] s_jobStopsOnLinux = [20, 21, 22];

    /// <summary>Starts a program, which writes to this process's standard output and error.</summary>
    /// <param name="words">The program, which is searched in PATH, and its arguments.</param>
    /// <param name="environment">Environment variables in addition to those of this process.</param>
    /// <param name="input">Its standard input; null for that of this process.</param>
    /// <param name="blocksSignals">Only on Linux: blocks the standard signals, except those that stop a job.</param>
    /// <param name="hasOwnSession">Only on Linux: gives it a session of its own.</param>
    /// <returns>The number of the error, or 0.</returns>
    public static unsafe int Start(IReadOnlyList<string> words, IReadOnlyDictionary<string, string> environment,
        SafeFileHandle? input, out int process, bool blocksSignals = false, bool hasOwnSession = false)
    {
        using var arguments = new NativeStrings(words);
        using var added = new NativeStrings([.. environment.Select(pair => $"{pair.Key}={pair.Value}")]);
        byte* attributes = stackalloc byte[StructureSize], signals = stackalloc byte[StructureSize],
            files = stackalloc byte[StructureSize];
        _ = InitializeAttributes(attributes);
        _ = InitializeFiles(files);

        // Children inherit ignored signals, such as SIGPIPE from .NET and SIGQUIT from a script, and blocked ones. Commands rely
        // on the default actions, so restore those in the child.
        _ = SetSignalMask(attributes,
            Fill(signals, blocksSignals ? Enumerable.Range(1, StandardSignals).Except(s_jobStopsOnLinux) : []));
        _ = SetDefaults(attributes, Fill(signals, [Quit, BrokenPipe, .. UnusedSignals.Ignored]));
        _ = SetFlags(attributes, (short)(SetDefaultActions | SetMask | (hasOwnSession ? SetSessionOnLinux : 0)));
        if (input is not null)
        {
            _ = DuplicateFile(files, (int)input.DangerousGetHandle(), 0);
        }

        int error = Spawn(out process, arguments.First, files, attributes, arguments.Pointer, EnvironmentWith(added));
        _ = DestroyFiles(files);
        _ = DestroyAttributes(attributes);
        return error;
    }

    /// <summary>Replaces this process with a program. If that fails, it returns the number of the error.</summary>
    public static unsafe int Replace(IReadOnlyList<string> words)
    {
        using var arguments = new NativeStrings(words);
        _ = Execute(arguments.First, arguments.Pointer);
        return Marshal.GetLastPInvokeError();
    }

    /// <summary>Sends a signal, unless the process has ended or belongs to another user.</summary>
    public static void Signal(int process, int signal) => _ = Send(process, signal);

    /// <summary>Whether a process exists that this one may not signal, because it belongs to another user.</summary>
    public static bool IsProtected(int process) => Send(process, Probe) != 0 && Marshal.GetLastPInvokeError() == NotPermitted;

    /// <summary>Whether a process is in the process group of this one.</summary>
    public static bool IsInOwnGroup(int process) => GroupOf(process) == GroupOf(0);

    /// <summary>Whether a process of any user has this ID. It may be a zombie.</summary>
    public static bool Exists(int process) => Send(process, Probe) == 0 || IsProtected(process);

    /// <summary>Waits until a child has ended, and reaps it. Returns its ID, or -1 after an error.</summary>
    public static int Wait(int child, out int status)
    {
        int ended;
        do
        {
            ended = WaitPid(child, out status, 0);
        }
        while (ended < 0 && Marshal.GetLastPInvokeError() == Interrupted);
        return ended;
    }

    /// <summary>Kills and reaps a child, unless it has been reaped, so that its ID may be another process's by now.</summary>
    public static void KillChild(int child)
    {
        if (WaitPid(child, out _, NoHang) == 0)
        {
            Signal(child, Kill);
            _ = Wait(child, out _);
        }
    }

    /// <summary>
    /// Lists the C library's variables and the added ones, which replace those of the same name, and then a null pointer. .NET's
    /// copy of the environment has lost the bytes that are not valid UTF-8.
    /// </summary>
    private static unsafe nint[] EnvironmentWith(NativeStrings added)
    {
        List<nint> variables = [];
        byte** own = *(byte***)NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "environ");
        for (; *own is not null; own++)
        {
            variables.Add((nint)(*own));
        }

        for (byte** entry = added.Pointer; *entry is not null; entry++)
        {
            byte[] name = NameOf((nint)(*entry)).ToArray();
            variables.RemoveAll(variable => NameOf(variable).SequenceEqual(name));
            variables.Add((nint)(*entry));
        }

        return [.. variables, 0];
    }

    /// <summary>The start of NAME=VALUE, including the equals sign.</summary>
    private static unsafe ReadOnlySpan<byte> NameOf(nint variable)
    {
        ReadOnlySpan<byte> text = MemoryMarshal.CreateReadOnlySpanFromNullTerminated((byte*)variable);
        return text[..(text.IndexOf((byte)'=') + 1)];
    }

    private static unsafe byte* Fill(byte* set, IEnumerable<int> signals)
    {
        _ = EmptySet(set);
        foreach (int signal in signals)
        {
            _ = AddToSet(set, signal);
        }

        return set;
    }

    [LibraryImport("libc", EntryPoint = "posix_spawnp")]
    private static unsafe partial int Spawn(out int process, byte* file, byte* files, byte* attributes, byte** arguments,
        ReadOnlySpan<nint> environment);

    [LibraryImport("libc", EntryPoint = "execvp", SetLastError = true)]
    private static unsafe partial int Execute(byte* file, byte** arguments);

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int Send(int process, int signal);

    [LibraryImport("libc", EntryPoint = "getpgid")]
    private static partial int GroupOf(int process);

    [LibraryImport("libc", EntryPoint = "waitpid", SetLastError = true)]
    private static partial int WaitPid(int process, out int status, int options);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_init")]
    private static unsafe partial int InitializeAttributes(byte* attributes);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_destroy")]
    private static unsafe partial int DestroyAttributes(byte* attributes);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_setflags")]
    private static unsafe partial int SetFlags(byte* attributes, short flags);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_setsigdefault")]
    private static unsafe partial int SetDefaults(byte* attributes, byte* signals);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_setsigmask")]
    private static unsafe partial int SetSignalMask(byte* attributes, byte* signals);

    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_init")]
    private static unsafe partial int InitializeFiles(byte* files);

    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_destroy")]
    private static unsafe partial int DestroyFiles(byte* files);

    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_adddup2")]
    private static unsafe partial int DuplicateFile(byte* files, int from, int to);

    [LibraryImport("libc", EntryPoint = "sigemptyset")]
    private static unsafe partial int EmptySet(byte* signals);

    [LibraryImport("libc", EntryPoint = "sigaddset")]
    private static unsafe partial int AddToSet(byte* signals, int signal);

    /// <summary>An array of C strings that ends with a null pointer.</summary>
    private sealed unsafe class NativeStrings : IDisposable
    {
        private readonly int _count;

        public NativeStrings(IReadOnlyList<string> texts)
        {
            _count = texts.Count;
            Pointer = (byte**)NativeMemory.AllocZeroed((nuint)(_count + 1), (nuint)sizeof(byte*));
            for (int index = 0; index < _count; index++)
            {
                byte[] bytes = GoText.ToBytes(texts[index]);
                Pointer[index] = (byte*)NativeMemory.AllocZeroed((nuint)bytes.Length + 1);
                Marshal.Copy(bytes, 0, (nint)Pointer[index], bytes.Length);
            }
        }

        public byte** Pointer { get; }

        public byte* First => Pointer[0];

        public void Dispose()
        {
            for (int index = 0; index < _count; index++)
            {
                NativeMemory.Free(Pointer[index]);
            }

            NativeMemory.Free(Pointer);
        }
    }
}
