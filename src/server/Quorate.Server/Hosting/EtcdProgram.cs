using System.Collections;
using System.ComponentModel;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Quorate.Auth;
using Quorate.Diagnostics.Processes;
using Quorate.Diagnostics.Supervision;
using Quorate.Diagnostics.Systemd;
using Quorate.Raft;
using Quorate.Server.Api.Services;
using Quorate.Server.Hosting.Discovery;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Startup;
using Quorate.Server.Logging;
using Quorate.Server.Replication;
using Quorate.Storage;

namespace Quorate.Server.Hosting;

/// <summary>The program etcd: takes the arguments and returns the exit code (spec 06 §1, §7, §11.5).</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static partial class EtcdProgram
{
    private const int Failed = 1;
    private const int Misused = 2;

    private const string Replacement =
        "the data directory is older than what this member has acknowledged, as after a restored machine snapshot: "
        + "remove the member with `etcdctl member remove`, announce it again with `etcdctl member add`, "
        + "and start it with an empty data directory";

    private const string Unsupported = "Refusing to run etcd on unsupported architecture since ETCD_UNSUPPORTED_ARCH is not set";

    public static async Task<int> RunAsync(string[] arguments)
    {
        if (ProgramVersion.Architecture is not ("amd64" or "arm64" or "ppc64le" or "s390x")
            && Environment.GetEnvironmentVariable("ETCD_UNSUPPORTED_ARCH") != ProgramVersion.Architecture)
        {
            EtcdLog.Default.Fatal(Unsupported, ("arch", ProgramVersion.Architecture));
            return Failed;
        }

        try
        {
            var environment = Environment.GetEnvironmentVariables().Cast<DictionaryEntry>()
                .ToDictionary(entry => (string)entry.Key, entry => (string?)entry.Value ?? "");
            var options = EtcdOptions.FromCommandLine(arguments, environment);
            if (options.Member.Version.Value)
            {
                Console.Out.Write(ProgramVersion.Text(options.CompatVersion));
                return 0;
            }

            return await RunAsync(options, arguments).ConfigureAwait(false);
        }
        catch (HelpException)
        {
            await Console.Out.WriteLineAsync(FlagHelp.Introduction).ConfigureAwait(false);
            await Console.Error.WriteLineAsync(FlagHelp.Usage).ConfigureAwait(false);
            await Console.Out.WriteAsync(FlagHelp.AllFlags()).ConfigureAwait(false);
            return 0;
        }
        catch (FlagException error)
        {
            await Console.Error.WriteLineAsync($"{error.Message}\n{FlagHelp.Usage}").ConfigureAwait(false);
            return Misused;
        }
        catch (ShadowedVariableException error)
        {
            EtcdLog.Default.Fatal(error.Message, ("environment-variable", error.Variable));
            return Failed;
        }
        catch (FileUrlException error)
        {
            await Console.Error.WriteLineAsync(error.Message).ConfigureAwait(false);
            return Failed;
        }
        catch (OptionsException error)
        {
            LogInvalidFlags(EtcdLog.Default, arguments, error);
            return Failed;
        }
    }

    private static async Task<int> RunAsync(EtcdOptions options, string[] arguments)
    {
        foreach ((string level, string message, (string, object?)[] fields) in options.Notes)
        {
            EtcdLog.Default.Write(level, message, fields);
        }

        using var log = EtcdLog.Open(options);
        try
        {
            // Validate without passing the log, so that no warnings are written here. The server validates again when it starts,
            // and writes them then.
            options.Validate();
        }
        catch (OptionsException error)
        {
            // The reason is logged as a warning. If the configured level hides warnings, write it to the default log instead.
            LogInvalidFlags(log.IsEnabled(LogLevel.Warn) ? log : EtcdLog.Default, arguments, error);
            return Failed;
        }

        LogRunning(log, arguments);
        SettingWarnings.WriteFlagWarnings(options, log);
        ProcessWatchdog.Start(log);
        try
        {
            return await ServeAsync(options, log).ConfigureAwait(false);
        }
        catch (OutOfMemoryException error) when (ProcessWatchdog.Current is { } guard)
        {
            guard.Exit("main", error);
            return Failed;
        }
        catch (Exception error)
        {
            // An exception that ServeAsync has not handled is a bug. Log it as a panic with its stack trace. A Go program exits
            // with code 2 after a panic, which is also the value of Misused.
            log.Write(LogLevel.Panic, error.Message, [("stacktrace", error.ToString())]);
            return Misused;
        }
    }

    private static async Task<int> ServeAsync(EtcdOptions options, EtcdLog log)
    {
        var signalled = new TaskCompletionSource<PosixSignal>(TaskCreationOptions.RunContinuationsAsynchronously);
        void HandleSignal(PosixSignalContext signal)
        {
            signal.Cancel = true;
            signalled.TrySetResult(signal.Signal);
        }

        using var signals = new StopSignals(HandleSignal);

        // Tell systemd that the service is ready as soon as a member with --join begins to wait for its cluster. Without that,
        // `systemctl start` would block until `etcdctl cluster init`, which the operator runs only after it has returned.
        var starter = new EtcdServerStarter(options, log) { Waiting = () => SystemdNotifier.Notify(log) };
        int? exitCode = null;
        while (exitCode is null)
        {
            exitCode = await ServeOnceAsync(starter, options, signalled.Task, log).ConfigureAwait(false);
        }

        return exitCode.Value;
    }

    /// <summary>Starts the member, and waits for its end. Returns the exit code, or null if it must start again.</summary>
    private static async Task<int?> ServeOnceAsync(EtcdServerStarter starter, EtcdOptions options, Task<PosixSignal> signalled,
        EtcdLog log)
    {
        // Start on another thread: the start may block on a database that another process has open, and this method must still be
        // able to react to a stop signal.
        Task<EtcdServer?> starting = Task.Run(() => starter.TryStartAsync(CancellationToken.None));
        await Task.WhenAny(starting, signalled).ConfigureAwait(false);
        if (!starting.IsCompleted)
        {
            return EndBySignal(await signalled.ConfigureAwait(false), log);
        }

        EtcdServer? server;
        try
        {
            server = await starting.ConfigureAwait(false);
        }
        catch (StartException error)
        {
            log.Write(LogLevel.Fatal, error.Message, error.Fields);
            return Failed;
        }
        catch (MemberRemovedException)
        {
            // The member was removed, so a service manager must not start it again. Notify systemd first, because it takes an
            // exit before the notification for a failure, even with the code 0.
            SystemdNotifier.Notify(log);
            return 0;
        }
        catch (DiscoveryException error)
        {
            log.Warn("failed to bootstrap; discovery token was already used",
                options.Discovery.Token.LogField, options.Discovery.Endpoints.LogField, ("error", error.Message));
            log.Warn("do not reuse discovery token; generate a new one to bootstrap a cluster");
            return Failed;
        }
        catch (Exception error) when (error is IOException or StorageException or OptionsException or AuthException
            or BootstrapException or UnauthorizedAccessException or SocketException or FormatException)
        {
            // etcd logs a failed start with this message, also without discovery (spec 06).
            log.Fatal("discovery failed", Explain(error.Message, error));
            return Failed;
        }

        if (server is null)
        {
            return null;
        }

        await using (server)
        {
            SystemdNotifier.Notify(log);
            server.Supervisor.Run("idle-memory", () => IdleMemoryTrimmer.ReleaseAsync(server.Ending), server.Ending);
            await Task.WhenAny(server.Stopped, signalled).ConfigureAwait(false);
            if (signalled.IsCompleted)
            {
                PosixSignal signal = await signalled.ConfigureAwait(false);
                log.Info("received signal; shutting down",
                    ("signal", signal == PosixSignal.SIGTERM ? "terminated" : "interrupt"));
                await server.StopAsync().ConfigureAwait(false);
                return EndBySignal(signal, log);
            }

            string reason = await server.Stopped.ConfigureAwait(false);
            await server.StopAsync().ConfigureAwait(false);
            if (server.DiscardIfHandedOver())
            {
                log.Info("this member has handed its seat over; it has deleted its copy, and waits as a spare");
                return null;
            }

            if (server.WasRemoved)
            {
                return 0;
            }

            if (!server.MayHeal)
            {
                log.Fatal("server error", Explain(reason, server.Failure));
                return Failed;
            }

            log.Error("server error", ("error", reason));
        }

        log.Warn("starting again, to take the database of another member");
        return null;
    }

    /// <summary>Returns log fields with the reason for an exit, and a remedy if one is known.</summary>
    private static (string, object?)[] Explain(string reason, Exception? error)
    {
        string? remedy = error switch
        {
            BootstrapException refusal => refusal.Advice,
            RaftFatalException { LogLacksEntries: true } => Replacement,

            // If the member fails before its start has finished, the same error arrives wrapped in an IOException.
            IOException { InnerException: RaftFatalException { LogLacksEntries: true } } => Replacement,
            _ => null,
        };
        return remedy is null ? [("error", reason)] : [("error", reason), ("remedy", remedy)];
    }

    private static void LogRunning(EtcdLog log, string[] arguments) =>
        log.Info("Running: ", ("args", (string[])["etcd", .. Secrets.Hide(arguments)]),
            ("quorate-version", QuorateBuildInfo.Current.Version), ("git-sha", QuorateBuildInfo.Current.CommitOrUnknown));

    private static void LogInvalidFlags(EtcdLog log, string[] arguments, OptionsException error)
    {
        LogRunning(log, arguments);
        log.Warn("failed to verify flags", ("error", error.Message));
        if (error.ExtraWarning is { } warning)
        {
            log.Warn(warning, ("error", error.Message));
        }
    }

    /// <summary>
    /// Ends the process by the received signal itself, so that its parent sees the cause. The first process in a container cannot
    /// end that way, because signals have no default action there; it exits with 0 (spec 06 §11.3). So does a process on Windows.
    /// </summary>
    private static int EndBySignal(PosixSignal which, EtcdLog log)
    {
        const int Interrupt = 2, Terminate = 15, DefaultAction = 0;
        if (Environment.ProcessId != 1 && !OperatingSystem.IsWindows())
        {
            // Disposing the log writes its queued lines. No code runs after the signal below has ended the process.
            log.Dispose();
            int number = which == PosixSignal.SIGTERM ? Terminate : Interrupt;
            _ = signal(number, DefaultAction);
            _ = kill(Environment.ProcessId, number);
            Thread.Sleep(Timeout.Infinite);
        }

        return 0;
    }

    [LibraryImport("libc")]
    private static partial nint signal(int number, nint action);

    [LibraryImport("libc")]
    private static partial int kill(int process, int number);
}
