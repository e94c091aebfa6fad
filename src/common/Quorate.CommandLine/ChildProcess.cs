using System.Collections;
using System.Runtime.InteropServices;
using Quorate.Diagnostics.Processes;
using Quorate.Diagnostics.Supervision;

namespace Quorate.CommandLine;

/// <summary>
/// Runs a command as a shell does. On Unix, unlike .NET's Process, it distinguishes the exit code 137 from an end by SIGKILL, and
/// it passes arguments and environment byte by byte, even if they are not valid UTF-8.
/// </summary>
internal static partial class ChildProcess
{
    private const int NotFound = 2;
    private const int NotPermitted = 13;
    private const int Interrupted = 4;
    private const int Quit = 3;
    private const int BrokenPipe = 13;
    private const short SetDefaultActions = 0x04;
    private const short SetMask = 0x08;

    /// <summary>The size in bytes reserved for each of the C library's structures; larger than on any system.</summary>
    private const int StructureSize = 1024;

    private static readonly string[] s_signals =
    [
        "", "hangup", "interrupt", "quit", "illegal instruction", "trace/breakpoint trap", "aborted", "bus error",
        "floating point exception", "killed", "user defined signal 1", "segmentation fault", "user defined signal 2",
        "broken pipe", "alarm clock", "terminated",
    ];

    /// <summary>Runs a command until it ends. The command writes to this process's standard output and error.</summary>
    /// <param name="words">The program, which is searched in PATH, and its arguments.</param>
    /// <param name="environment">Environment variables in addition to those of this process.</param>
    /// <param name="hasInput">Whether the command reads this process's standard input. If false, its input is empty.</param>
    /// <returns>
    /// The exit code, and null or an error message in the wording of Go's tools: "exit status 3", "signal: killed" (code 255), or
    /// the reason why the command could not be started (code 1).
    /// </returns>
    public static (int Code, string? Fault) Run(IReadOnlyList<string> words, IReadOnlyDictionary<string, string> environment,
        bool hasInput) => Run(words, environment, hasInput, TimeSpan.Zero, CancellationToken.None);

    /// <summary>Runs a command that can be stopped.</summary>
    /// <param name="grace">The time between SIGTERM and SIGKILL. Windows ends the processes at once.</param>
    /// <param name="stop">
    /// Ends the command, and on Linux and Windows its descendants too. On Unix, the thread that cancels the token waits until
    /// they have ended or were sent SIGKILL.
    /// </param>
    internal static (int Code, string? Fault) Run(IReadOnlyList<string> words, IReadOnlyDictionary<string, string> environment,
        bool hasInput, TimeSpan grace, CancellationToken stop)
    {
        if (OperatingSystem.IsWindows())
        {
            return WindowsChildProcess.Run(words, environment, hasInput, stop);
        }

        Dictionary<string, string> all = Environment.GetEnvironmentVariables().Cast<DictionaryEntry>()
            .ToDictionary(entry => (string)entry.Key, entry => (string?)entry.Value ?? "");
        foreach ((string name, string value) in environment)
        {
            all[name] = value;
        }

        if (ProcessWatchdog.OwnsProcess)
        {
            InheritedSignals.KeepChildStatus();
        }

        int error = Start(words, [.. all.Select(pair => $"{pair.Key}={pair.Value}")], hasInput, out int process);
        if (error != 0)
        {
            string reason = error == NotPermitted ? "permission denied" : "no such file or directory";
            return (ExitCodes.Error, words[0].Contains('/', StringComparison.Ordinal) ? $"fork/exec {words[0]}: {reason}"
                : $"exec: {GoText.Quote(words[0])}: executable file not found in $PATH");
        }

        // Disposing of the registration waits for a callback that is running. After a stop, this method therefore returns only
        // when the descendants have ended too, or were sent SIGKILL.
        using CancellationTokenRegistration stopping = stop.Register(() => ProcessTreeKiller.End(process, grace));
        int status;
        while (WaitPid(process, out status, 0) < 0)
        {
            if (Marshal.GetLastPInvokeError() != Interrupted)
            {
                return (ExitCodes.Error, $"wait: {Marshal.GetLastPInvokeErrorMessage()}");
            }
        }

        int signal = status & 0x7f, code = (status >> 8) & 0xff;
        if (signal == 0)
        {
            return (code, code == 0 ? null : $"exit status {code}");
        }

        string cause = signal < s_signals.Length ? s_signals[signal] : $"signal {signal}";
        return (255, $"signal: {cause}{((status & 0x80) != 0 ? " (core dumped)" : "")}");
    }

    /// <summary>
    /// Replaces this process with a program, which keeps its id, environment and standard streams. Returns only if that fails.
    /// Windows cannot do that, so there the program runs as a child, and this process exits with its code.
    /// </summary>
    /// <param name="words">The program, which is searched in PATH, and its arguments.</param>
    /// <returns>Why the program could not be started; null if it does not exist.</returns>
    internal static unsafe string? Replace(IReadOnlyList<string> words)
    {
        if (OperatingSystem.IsWindows())
        {
            return WindowsChildProcess.Replace(words);
        }

        using var arguments = new NativeStrings(words);
        _ = Execute(arguments.First, arguments.Pointer);
        int error = Marshal.GetLastPInvokeError();
        return error == NotFound ? null : Marshal.GetPInvokeErrorMessage(error);
    }

    private static unsafe int Start(IReadOnlyList<string> words, string[] environment, bool hasInput, out int process)
    {
        using var arguments = new NativeStrings(words);
        using var variables = new NativeStrings(environment);
        byte* attributes = stackalloc byte[StructureSize], signals = stackalloc byte[StructureSize],
            files = stackalloc byte[StructureSize];
        _ = InitializeAttributes(attributes);
        _ = InitializeFiles(files);

        // Children inherit ignored signals, such as SIGPIPE from .NET and SIGQUIT from a script. Commands rely on the default
        // actions, so restore those in the child, and start it with no signal blocked.
        _ = EmptySet(signals);
        _ = SetSignalMask(attributes, signals);
        _ = AddToSet(signals, Quit);
        _ = AddToSet(signals, BrokenPipe);
        foreach (int signal in UnusedSignals.Ignored)
        {
            _ = AddToSet(signals, signal);
        }

        _ = SetDefaults(attributes, signals);
        _ = SetFlags(attributes, SetDefaultActions | SetMask);
        if (!hasInput)
        {
            _ = OpenFile(files, 0, "/dev/null", 0, 0);
        }

        int error = Spawn(out process, arguments.First, files, attributes, arguments.Pointer, variables.Pointer);
        _ = DestroyFiles(files);
        _ = DestroyAttributes(attributes);
        return error;
    }

    [LibraryImport("libc", EntryPoint = "posix_spawnp")]
    private static unsafe partial int Spawn(out int process, byte* file, byte* files, byte* attributes, byte** arguments,
        byte** environment);

    [LibraryImport("libc", EntryPoint = "execvp", SetLastError = true)]
    private static unsafe partial int Execute(byte* file, byte** arguments);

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

    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_addopen", StringMarshalling = StringMarshalling.Utf8)]
    private static unsafe partial int OpenFile(byte* files, int number, string path, int flags, int mode);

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
