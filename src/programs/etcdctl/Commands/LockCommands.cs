using Google.Protobuf;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Etcdctl.Terminal;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.KeyValues;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "lock" and "elect" (spec 07 §9).</summary>
internal static class LockCommands
{
    private static readonly Flag<long> s_ttl = Flag.Seconds("ttl", 10, "TTL of the lease that holds the lock, in seconds");
    private static readonly Flag<bool> s_listen = Flag.Boolean("listen",
        "Do not campaign; print each new leader of the election", 'l');

    private static readonly TimeSpan s_observePause = TimeSpan.FromMilliseconds(250);

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("lock", "<lockname> [exec-command arg1 arg2 ...]",
            "Acquires a named lock, and holds it while a command runs or until etcdctl is stopped",
            "etcdctl lock build -- make all",
            flags => flags.Add(s_ttl), LockAsync),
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

        using var signals = new Signals { SwallowsAll = true };
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        await using CommandLock held = await CommandLock.AcquireAsync(client, GoText.ToBytes(context.Arguments[0]), "",
            context.Flags.Get(s_ttl), signals.Token).ConfigureAwait(false);
        int code;
        if (context.Arguments.Count > 1)
        {
            code = await ExecuteAsync(context, held).ConfigureAwait(false);
        }
        else
        {
            RangeResponse response = await GetAsync(client, held.Key, signals.Token).ConfigureAwait(false);
            if (response.Kvs.Count == 0)
            {
                throw new CommandException(ExitCodes.Error, "lock lost on init");
            }

            context.Printer.Print(response, () => KeyCommands.PrintSimple(context.Printer, response),
                json => json.Range(response), () => KeyCommands.PrintFields(context.Printer, response));
            await HoldAsync(held, signals, "session expired").ConfigureAwait(false);
            code = ExitCodes.Success;
        }

        await ReleaseAsync(held, signals).ConfigureAwait(false);
        return code;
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

        using var signals = new Signals { SwallowsAll = true };
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        ByteString name = ByteString.CopyFrom(GoText.ToBytes(context.Arguments[0]));
        if (listens)
        {
            return await ListenAsync(context, client, name, signals).ConfigureAwait(false);
        }

        await using CommandLock held = await CommandLock.AcquireAsync(client, name.ToByteArray(),
            GoText.ToBytes(context.Arguments[1]), 60, signals.Token).ConfigureAwait(false);
        RangeResponse response = await GetAsync(client, held.Key, signals.Token).ConfigureAwait(false);
        context.Printer.Print(response, () => KeyCommands.PrintSimple(context.Printer, response),
            json => json.Range(response), () => KeyCommands.PrintFields(context.Printer, response));
        await HoldAsync(held, signals, "elect: session expired").ConfigureAwait(false);
        await ReleaseAsync(held, signals).ConfigureAwait(false);
        return ExitCodes.Success;
    }

    /// <summary>Prints each leader. After a lost connection it observes again, and prints no leader twice.</summary>
    private static async Task<int> ListenAsync(CtlContext context, EtcdClient client, ByteString name, Signals signals)
    {
        KeyValue? last = null;
        while (!signals.Token.IsCancellationRequested)
        {
            try
            {
                using AsyncServerStreamingCall<LeaderResponse> stream = await client
                    .OpenAsync((calls, options) => new Election.ElectionClient(calls)
                        .Observe(new LeaderRequest { Name = name }, options), signals.Token).ConfigureAwait(false);
                await foreach (LeaderResponse leader in stream.ResponseStream.ReadAllAsync()
                    .Where(leader => !leader.Kv.Equals(last)).ConfigureAwait(false))
                {
                    last = leader.Kv;
                    var response = new RangeResponse { Header = leader.Header, Count = 1, Kvs = { last } };
                    context.Printer.Print(response, () => KeyCommands.PrintSimple(context.Printer, response),
                        json => json.Range(response), () => KeyCommands.PrintFields(context.Printer, response));
                }

                // The stream has ended without a reason. A read renews an expired token, and fails if the user may not observe.
                await client.CountAsync(KeyRange.Prefix((byte[])[.. name.Span, (byte)'/']), signals.Token).ConfigureAwait(false);
            }
            catch (Exception error) when (signals.Token.IsCancellationRequested || MayObserveAgain(client, error))
            {
                // The loop ends, or retries at another member.
                client.Connection.Endpoints.Skip();
            }
            catch (EtcdException error) when (error.Kind == EtcdErrorKind.PermissionDenied)
            {
                throw new CommandException(ExitCodes.Error, "elect: observer lost");
            }

            await Task.Delay(s_observePause, signals.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return ExitCodes.Success;
    }

    private static bool MayObserveAgain(EtcdClient client, Exception error) => error is EtcdException { IsTransient: true }
        || (error is RpcException call && (call.StatusCode is StatusCode.Unavailable or StatusCode.Cancelled
            || CallFailure.Explain(call, isRead: true).IsTransient || client.Connection.TryReauthenticate(call.Status.Detail)));

    private static Task<RangeResponse> GetAsync(EtcdClient client, ByteString key, CancellationToken cancellation) =>
        client.CallAsync((calls, options) => new KV.KVClient(calls).RangeAsync(new RangeRequest { Key = key }, options),
            isRead: true, cancellation);

    /// <summary>
    /// Releases a lock or resigns from an election. If the user has ended the command by a signal, ignores an error.
    /// </summary>
    private static async Task ReleaseAsync(CommandLock held, Signals signals)
    {
        try
        {
            await held.ReleaseAsync(isHurried: signals.Token.IsCancellationRequested).ConfigureAwait(false);
        }
        catch (EtcdException) when (signals.Token.IsCancellationRequested)
        {
            // Next, the lease is revoked, or it expires by itself.
        }
    }

    private static async Task HoldAsync(CommandLock held, Signals signals, string lost)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(held.Expired, signals.Token);
        await Task.Delay(Timeout.Infinite, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!signals.Token.IsCancellationRequested)
        {
            throw new CommandException(ExitCodes.Error, lost);
        }
    }

    private static async Task<int> ExecuteAsync(CtlContext context, CommandLock held)
    {
        // Do not override variables that the user has set.
        Dictionary<string, string> variables = new Dictionary<string, string>
        {
            ["ETCD_LOCK_KEY"] = GoText.FromBytes(held.Key.Span),
            ["ETCD_LOCK_REV"] = $"{held.Revision}",
        }.Where(variable => context.Variable(variable.Key).Length == 0).ToDictionary();
        (int code, string? problem) = await Task.Run(() => ChildProcess.Run([.. context.Arguments.Skip(1)], variables,
            hasInput: true))
            .ConfigureAwait(false);
        if (problem is not null)
        {
            await Console.Error.WriteLineAsync($"Error: {problem}").ConfigureAwait(false);
        }

        return code;
    }
}
