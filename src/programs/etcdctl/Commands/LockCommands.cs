using System.Runtime.InteropServices;
using Google.Protobuf;
using Quorate.Client;
using Quorate.Client.Leasing;
using Quorate.CommandLine;
using Quorate.Diagnostics.Supervision;
using Quorate.Etcdctl.ChildProcesses;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "lock" and "elect" (spec 07 §9).</summary>
internal static class LockCommands
{
    private const string LostText = "Error: lock lost while the command was running";

    private static readonly Flag<long> s_ttl = Flag.Seconds("ttl", 10, "TTL of the lease that holds the lock, in seconds");
    private static readonly Flag<bool> s_killOnLoss = Flag.Boolean("kill-on-loss",
        "End the command if the lock is lost or about to expire, and on Linux if etcdctl is killed: SIGTERM, then SIGKILL after "
        + "a tenth of the TTL (at most 10s). An outage shorter than half the TTL ends no command", initial: true);
    private static readonly Flag<TimeSpan> s_wait = Flag.Duration("wait", "",
        $"Give up if the lock is still held after this time, and exit with {ExitCodes.LockHeld} without running the command; 0 "
        + $"tries once. If the cluster has not answered after a further --command-timeout, exit with {ExitCodes.BadConnection}. "
        + "By default, there is no limit");
    private static readonly Flag<bool> s_listen = Flag.Boolean("listen",
        "Do not campaign; print each new leader of the election", 'l');

    private static readonly TimeSpan s_longestGrace = TimeSpan.FromSeconds(10);
    private static readonly RenewalOptions s_forWholeTtl = new() { TrustedPart = 1 };

    /// <summary>
    /// An outage may begin just before a renewal is due. After an outage of half the TTL, these options still leave a quarter of
    /// the TTL to reach a member again.
    /// </summary>
    private static readonly RenewalOptions s_untilExpiryNears = new() { TrustedPart = 0.8, RenewalsPerTtl = 20 };

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("lock", "<lockname> [exec-command arg1 arg2 ...]",
            "Acquires a named lock, and holds it while a command runs or until etcdctl is stopped. SIGTERM is passed to the "
            + "command and its descendants. Whatever signal ends the command, the lock is held until they have ended too",
            "etcdctl lock build -- make all",
            flags => flags.Add(s_ttl, s_killOnLoss, s_wait), LockAsync),
        new("elect", "<election-name> [proposal]", "Campaigns in a leader election, or observes the election",
            "etcdctl elect primary $(hostname)",
            flags => flags.Add(s_listen),
            ElectAsync),
    ];

    private static async Task<int> LockAsync(CtlContext context)
    {
        if (context.Arguments.Count == 0)
        {
            throw CommandException.BadArguments("lock takes a lock name argument and an optional command to execute");
        }

        if (context.Flags.Get(s_wait) < TimeSpan.Zero)
        {
            throw CommandException.BadArguments($"--{s_wait.Name} must not be negative");
        }

        using var signals = new SignalCancellation { SwallowsAll = true };
        EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);

        // The end of the process closes the connection. Disposing the client would first cancel its open streams, and .NET
        // formats a stack trace for each, which costs a fifth of this command's processor time.
        await using EtcdClient? disposed = ProcessWatchdog.OwnsProcess ? null : client;
        await using HeldLockOrLeadership held = await AcquireLockAsync(context, client, signals.Token).ConfigureAwait(false);
        if (context.Arguments.Count > 1)
        {
            return await RunLockedAsync(context, held, signals).ConfigureAwait(false);
        }

        RangeResponse response = await GetAsync(client, held.Key, signals.Token).ConfigureAwait(false);
        if (response.Kvs.Count == 0)
        {
            throw new CommandException(ExitCodes.Error, "lock lost on init");
        }

        Print(context, response);
        await HoldAsync(held, signals, "session expired").ConfigureAwait(false);
        await ReleaseAsync(held, signals).ConfigureAwait(false);
        return ExitCodes.Success;
    }

    /// <summary>Waits for the lock. With --wait, a lock that stays held and a cluster that fails have their own codes.</summary>
    private static async Task<HeldLockOrLeadership> AcquireLockAsync(CtlContext context, EtcdClient client,
        CancellationToken signalled)
    {
        bool isLimited = context.Flags.IsSet(s_wait);
        using var wait = new CancellationTokenSource();
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(signalled);
        if (isLimited)
        {
            wait.CancelAfter(context.Flags.Get(s_wait));
            if (context.CommandTimeout > TimeSpan.Zero)
            {
                limit.CancelAfter(context.Flags.Get(s_wait) + context.CommandTimeout);
            }
        }

        try
        {
            return await HeldLockOrLeadership.AcquireAsync(client, GoText.ToBytes(context.Arguments[0]), "",
                context.Flags.Get(s_ttl), RenewalOf(context), limit.Token, wait.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (isLimited && !signalled.IsCancellationRequested)
        {
            EtcdException late = EtcdErrors.ContextDeadlineExceeded;
            throw new CommandException(ExitCodes.BadConnection, ErrorText.Of(late), late);
        }
        catch (EtcdException error) when (isLimited && (error.IsTransient || error.Kind == EtcdErrorKind.SessionExpired))
        {
            throw new CommandException(ExitCodes.BadConnection, ErrorText.Of(error), error);
        }
    }

    private static async Task<int> ElectAsync(CtlContext context)
    {
        if (context.Arguments.Count is 0 or > 2)
        {
            throw CommandException.BadArguments("elect takes one election name argument and an optional proposal argument");
        }

        bool listens = context.Flags.Get(s_listen);
        if (listens == (context.Arguments.Count == 2))
        {
            throw CommandException.BadArguments(listens ? "proposal given but -l is set" : "no proposal argument but -l not set");
        }

        using var signals = new SignalCancellation { SwallowsAll = true };
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        byte[] name = GoText.ToBytes(context.Arguments[0]);
        if (listens)
        {
            return await ListenAsync(context, client, name, signals).ConfigureAwait(false);
        }

        await using HeldLockOrLeadership held = await HeldLockOrLeadership.AcquireAsync(client, name,
            GoText.ToBytes(context.Arguments[1]), 60, s_forWholeTtl, signals.Token).ConfigureAwait(false);
        RangeResponse response = await GetAsync(client, held.Key, signals.Token).ConfigureAwait(false);
        Print(context, response);
        await HoldAsync(held, signals, "elect: session expired").ConfigureAwait(false);
        await ReleaseAsync(held, signals).ConfigureAwait(false);
        return ExitCodes.Success;
    }

    /// <summary>
    /// Chooses when the lock counts as lost if its lease cannot be renewed. With --kill-on-loss, that must happen before the
    /// lease can expire. If that flag is off, a child command would keep running anyway, so the renewals never give up: the lease
    /// survives an outage of the whole cluster. With no command to end, the lock is by default kept for a whole TTL.
    /// </summary>
    private static RenewalOptions RenewalOf(CtlContext context) => context switch
    {
        { Arguments.Count: > 1 } => context.Flags.Get(s_killOnLoss) ? s_untilExpiryNears : new() { TrustedPart = null },
        _ when context.Flags.IsSet(s_killOnLoss) && context.Flags.Get(s_killOnLoss) => s_untilExpiryNears,
        _ => s_forWholeTtl,
    };

    private static async Task<int> ListenAsync(CtlContext context, EtcdClient client, byte[] name, SignalCancellation signals)
    {
        try
        {
            await new ElectionListener(client, name, leader => Print(context, leader)).RunAsync(signals.Token)
                .ConfigureAwait(false);
            return ExitCodes.Success;
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.PermissionDenied)
        {
            throw new CommandException(ExitCodes.Error, "elect: observer lost");
        }
    }

    private static void Print(CtlContext context, RangeResponse response) =>
        context.Printer.Print(response, () => KeyCommands.PrintSimple(context.Printer, response),
            json => json.Range(response), () => KeyCommands.PrintFields(context.Printer, response));

    private static Task<RangeResponse> GetAsync(EtcdClient client, ByteString key, CancellationToken cancellation) =>
        client.CallAsync((calls, options) => new KV.KVClient(calls).RangeAsync(new RangeRequest { Key = key }, options),
            isRead: true, cancellation);

    /// <summary>
    /// Releases a lock or resigns from an election. If the user has ended the command by a signal, ignores an error.
    /// </summary>
    /// <returns>False if the key turns out to have been lost.</returns>
    private static async Task<bool> ReleaseAsync(HeldLockOrLeadership held, SignalCancellation signals)
    {
        try
        {
            return await held.ReleaseAsync(signals.Token).ConfigureAwait(false);
        }
        catch (EtcdException) when (signals.Token.IsCancellationRequested)
        {
            // The error can be ignored. The key goes away with the lease, which is revoked next, or else expires.
            return true;
        }
    }

    private static async Task HoldAsync(HeldLockOrLeadership held, SignalCancellation signals, string lost)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(held.Lost, signals.Token);
        await Task.Delay(Timeout.Infinite, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!signals.Token.IsCancellationRequested)
        {
            throw new CommandException(ExitCodes.Error, lost);
        }
    }

    /// <summary>
    /// Runs the child command, releases the lock, and returns the child's exit code. If the lock is lost, it prints an error at
    /// once, and returns a failure even if the child succeeds.
    /// </summary>
    private static async Task<int> RunLockedAsync(CtlContext context, HeldLockOrLeadership held, SignalCancellation signals)
    {
        using var stop = new CancellationTokenSource();

        // Whether a hangup or Ctrl-\ ends the command is up to the command. This process must stay either way, to hold the lock.
        using PosixSignalRegistration hangup = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal => signal.Cancel = true);
        using PosixSignalRegistration quit = PosixSignalRegistration.Create(PosixSignal.SIGQUIT, signal => signal.Cancel = true);

        // With --kill-on-loss, a lease that cannot be renewed counts as lost a fifth of its TTL before it can expire. The child
        // gets at most half of that time to react to SIGTERM, so that it is killed before the lease expires. SIGINT is not passed
        // on, because a terminal sends it to the child too.
        bool kills = context.Flags.Get(s_killOnLoss);
        TimeSpan grace = held.Ttl / 10 < s_longestGrace ? held.Ttl / 10 : s_longestGrace;
        Task<int> command = ExecuteAsync(context, held, new StopRules(grace, IsGuarded: kills, signals.Terminated, stop.Token)
        {
            CountInterrupts = () => signals.Interrupts,
        });
        await WatchLeaseAsync(command, held).ConfigureAwait(false);

        // If the lock is not known to be lost, the child has ended. Releasing the lock then also finds a loss that no watch or
        // renewal has reported yet.
        if (!held.Lost.IsCancellationRequested && await ReleaseAsync(held, signals).ConfigureAwait(false))
        {
            return await command.ConfigureAwait(false);
        }

        string advice = (command.IsCompleted, kills) switch
        {
            (true, _) => "",
            (_, true) => $"; trying to end it (a larger --{s_ttl.Name} outlasts longer outages, "
                + $"and --{s_killOnLoss.Name}=false lets a command continue without the lock)",
            _ => $"; it continues without the lock, because of --{s_killOnLoss.Name}=false",
        };
        Task stopping = kills ? stop.CancelAsync() : Task.CompletedTask;
        Report(LostText + advice);
        await stopping.ConfigureAwait(false);
        return await command.ConfigureAwait(false) is not ExitCodes.Success and int code ? code : ExitCodes.Error;
    }

    /// <summary>Waits until the command ends or the lock is lost. It warns once if the lease may have expired.</summary>
    private static async Task WatchLeaseAsync(Task command, HeldLockOrLeadership held)
    {
        Task ended = command.WaitAsync(held.Lost);
        await held.WaitWhileRenewedAsync(ended).ConfigureAwait(false);
        if (!ended.IsCompleted)
        {
            Report("Warning: the lock may be lost, because no member has renewed its lease in time");
        }

        await ended.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static async Task<int> ExecuteAsync(CtlContext context, HeldLockOrLeadership held, StopRules rules)
    {
        // These replace the variables of an outer lock, whose revision is no fencing token for this one.
        var variables = new Dictionary<string, string>
        {
            ["ETCD_LOCK_KEY"] = GoText.FromBytes(held.Key.Span),
            ["ETCD_LOCK_REV"] = $"{held.Revision}",
        };

        (int code, string? problem) =
            await ChildProcess.RunAsync([.. context.Arguments.Skip(1)], variables, rules).ConfigureAwait(false);
        if (problem is not null)
        {
            Report($"Error: {problem}");
        }

        return code;
    }

    /// <summary>Prints a line if it can. The terminal may have closed, which is no reason to give up the lock.</summary>
    private static void Report(string line) => ProgramHost.TryConsole(() => Console.Error.WriteLine(line));
}
