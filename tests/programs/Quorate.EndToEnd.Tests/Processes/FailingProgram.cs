namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>A script that runs a program under strace, which injects a fault into one system call.</summary>
public sealed class FailingProgram : IDisposable
{
    private const string Strace = "/usr/bin/strace";

    private readonly DirectoryInfo _files;

    /// <param name="fault">
    /// The value of strace's "-e inject=" option: the system call, the fault, and which invocation gets it. strace counts
    /// invocations per thread.
    /// </param>
    /// <param name="file">If not null, only system calls that access this file are affected.</param>
    public FailingProgram(string program, string fault, string? file = null)
    {
        Needs.Require(File.Exists(Strace), "strace is not installed");
        _files = Directory.CreateTempSubdirectory("quorate-strace-");

        // With -D, the program keeps the process id of the script.
        File.WriteAllText(Path, $"#!/bin/sh\nexec {Strace} -D -f -qq -o {_files}/calls -e trace={fault.Split(':')[0]} "
            + $"-e inject={fault} {(file is null ? "" : $"-P {file}")} {program} \"$@\"\n");
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(Path, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }
    }

    public string Path => $"{_files}/program";

    /// <summary>The strace output lines of the system calls that have had a failure injected so far.</summary>
    public string[] Failed => [.. File.ReadLines($"{_files}/calls").Where(line => line.EndsWith("(INJECTED)"))];

    /// <summary>Delays each sync of a program that is already running, until the result is disposed.</summary>
    public static RunningProgram DelaySyncs(RunningProgram program, int milliseconds)
    {
        Needs.Require(File.Exists(Strace), "strace is not installed");
        return RunningProgram.Start(Strace, ["-f", "-qq", "-p", $"{program.Id}", "-e", "trace=fsync,fdatasync",
            "-e", $"inject=fsync,fdatasync:delay_enter={milliseconds * 1000}"]);
    }

    /// <summary>Injects a fault into a running program until the result is disposed. Returns once it is in effect.</summary>
    /// <param name="fault">As for the constructor.</param>
    public static Task<RunningProgram> InjectAsync(RunningProgram program, string fault) =>
        AttachAsync(fault, "-f", "-p", $"{program.Id}");

    /// <summary>The same for a single thread.</summary>
    public static Task<RunningProgram> InjectAsync(int thread, string fault) => AttachAsync(fault, "-p", $"{thread}");

    public void Dispose() => _files.Delete(recursive: true);

    private static async Task<RunningProgram> AttachAsync(string fault, params string[] target)
    {
        Needs.Require(File.Exists(Strace), "strace is not installed");
        var tracer = RunningProgram.Start(Strace,
            [.. target, "-y", "-s0", "-e", $"trace={fault.Split(':')[0]}", "-e", $"inject={fault}"]);
        await tracer.PrintedAsync("attached");
        return tracer;
    }
}
