using Google.Protobuf;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.ChildProcesses;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// The command "watch". It can run a command for each event, and read its requests from standard input (spec 07 §7.6).
/// </summary>
internal static class WatchCommand
{
    private static readonly Flag<bool> s_interactive = Flag.Boolean("interactive",
        "Read the commands \"watch\" and \"progress\" from standard input, one per line. Each watch takes its key and flags from "
        + "its own line", 'i');
    private static readonly Flag<bool> s_prefix = Flag.Boolean("prefix", "Watch all keys that begin with the given key");
    private static readonly Flag<long> s_rev = Flag.Integer("rev", 0, "Revision to start from; 0 means the next change");
    private static readonly Flag<bool> s_prevKv = Flag.Boolean("prev-kv", "Also print each changed key with its previous value");
    private static readonly Flag<bool> s_progressNotify = Flag.Boolean("progress-notify",
        "Print the current revision periodically while nothing changes");

    private const string KeyVariable = "ETCDCTL_WATCH_KEY";

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("watch", "[options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
            "Prints the changes of a key or a range of keys as they happen, and optionally runs a command for each change",
            "etcdctl watch --prefix dir/ -- sh -c 'env | grep ETCD_WATCH_'",
            flags => Flags(flags).Add(s_interactive),
            RunAsync),
    ];

    private static FlagSet Flags(FlagSet flags) => flags.Add(s_prefix, s_rev, s_prevKv, s_progressNotify);

    private static async Task<int> RunAsync(CtlContext context)
    {
        bool isInteractive = context.Flags.Get(s_interactive);
        (WatchCreateRequest Request, string[] Command)? first = isInteractive
            ? null
            : Parse(context, context.Flags, context.Arguments, context.Dashes);
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        await using var watches = new WatchGroup(client);
        if (first is { } watch)
        {
            await StartAsync(context, watches, watch).ConfigureAwait(false);
            return await watches.Ended.ConfigureAwait(false);
        }

        Task<int> reading = Task.Run(() => ReadRequestsAsync(context, watches));
        await Task.WhenAny(watches.Ended, reading).ConfigureAwait(false);
        return await (watches.Ended.IsCompleted ? watches.Ended : reading).ConfigureAwait(false);
    }

    private static Task StartAsync(CtlContext context, WatchGroup group, (WatchCreateRequest Request, string[] Command) watch) =>
        group.AddAsync(watch.Request, response => PrintAsync(context, response, watch.Command));

    private static async Task<int> ReadRequestsAsync(CtlContext context, WatchGroup watches)
    {
        while (!watches.Ended.IsCompleted && Input.ReadLine(out bool isWhole).Trim() is var line && isWhole)
        {
            List<string> words = RequestLine.Words(line);
            string? problem = words switch
            {
                [] => "Invalid command:  (watch and progress supported)",
                ["progress"] => null,
                ["watch"] when context.Variable(KeyVariable).Length == 0 =>
                    $"Invalid command {line} (command type or key is not provided)",
                [not "watch", ..] => $"Invalid command {line} (only support watch)",
                _ => null,
            };
            if (problem is not null)
            {
                await Console.Error.WriteLineAsync(problem).ConfigureAwait(false);
            }
            else if (words.Count == 1 && words[0] == "progress")
            {
                await watches.RequestProgressAsync().ConfigureAwait(false);
            }
            else if (ParseLine(context, line, words) is { } watch)
            {
                await StartAsync(context, watches, watch).ConfigureAwait(false);
            }
        }

        throw new CommandException(ExitCodes.InvalidInput, "error reading watch request line: EOF");
    }

    /// <summary>
    /// Parses a request of the interactive mode. For most mistakes, it prints the error and returns null, so that the other
    /// watches continue. It throws, which ends the command, if a flag is invalid, if there are no arguments, or if
    /// <c>FindConflict</c> finds an error.
    /// </summary>
    private static (WatchCreateRequest Request, string[] Command)? ParseLine(CtlContext context, string line, List<string> words)
    {
        var flags = new FlagSet();
        Flags(flags);
        IReadOnlyList<string> arguments;
        int dashes;
        try
        {
            arguments = flags.Parse(words.GetRange(1, words.Count - 1), out dashes);
        }
        catch (CommandException error)
        {
            throw CommandException.BadArguments(error.Message);
        }

        try
        {
            return Parse(context, flags, arguments, dashes);
        }
        catch (CommandException error) when (arguments.Count > 0 && FindConflict(context, arguments, dashes) is null)
        {
            Console.Error.WriteLine($"Invalid command {line} ({error.Message})");
            return null;
        }
    }

    /// <summary>
    /// Returns an error if no command follows "--", or if both an argument and ETCDCTL_WATCH_KEY give a key; otherwise null.
    /// These errors end etcdctl even in the interactive mode.
    /// </summary>
    private static string? FindConflict(CtlContext context, IReadOnlyList<string> arguments, int dashes)
    {
        if (dashes == arguments.Count)
        {
            return "found separator --, but no commands";
        }

        bool hasKeyArgument = arguments.Count > 0 && dashes != 0;
        return hasKeyArgument && context.Variable(KeyVariable).Length > 0 ? "found conflicting environment key" : null;
    }

    /// <summary>Returns the watch request and the command to run for each event (spec 07 §7.6).</summary>
    private static (WatchCreateRequest Request, string[] Command) Parse(CtlContext context, FlagSet flags,
        IReadOnlyList<string> arguments, int dashes)
    {
        string key = context.Variable(KeyVariable), end = context.Variable("ETCDCTL_WATCH_RANGE_END");
        if (key.Length == 0 && end.Length > 0)
        {
            throw CommandException.BadArguments(
                $"ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END={GoText.Quote(end)}");
        }

        if (FindConflict(context, arguments, dashes) is { } conflict)
        {
            throw CommandException.BadArguments($"bad number of arguments ({conflict})");
        }

        string[] before = [.. arguments.Take(dashes < 0 ? arguments.Count : dashes)];
        string[] command = [.. arguments.Skip(before.Length)];
        if (key.Length == 0)
        {
            if (before.Length == 0)
            {
                throw CommandException.BadArguments("bad number of arguments");
            }

            KeyCommands.RefuseSurplus(before, 2);
            key = before[0];
            end = before.Length > 1 ? before[1] : "";
        }

        var request = new WatchCreateRequest
        {
            Key = ByteString.CopyFrom(GoText.ToBytes(key)),
            RangeEnd = ByteString.CopyFrom(GoText.ToBytes(end)),
            StartRevision = flags.Get(s_rev),
            PrevKv = flags.Get(s_prevKv),
            ProgressNotify = flags.Get(s_progressNotify),
        };
        if (flags.Get(s_prefix))
        {
            if (end.Length > 0)
            {
                throw CommandException.BadArguments("`range_end` and `--prefix` are mutually exclusive");
            }

            request.RangeEnd = key.Length == 0 ? ByteString.CopyFrom(0)
                : ByteString.CopyFrom(KeyRanges.EndOfPrefix(request.Key.Span));
        }

        return (request, command);
    }

    /// <summary>
    /// Prints a response and runs the command, if there is one, for each of its events. Returns an exit code, which is an error
    /// if that command has failed.
    /// </summary>
    private static async Task<int> PrintAsync(CtlContext context, WatchResponse response, string[] command)
    {
        Printer printer = context.Printer;
        if (response.Canceled)
        {
            string reason = response.CompactRevision != 0 ? EtcdErrors.Compacted.Message : response.CancelReason;
            await Console.Error.WriteLineAsync($"watch was canceled ({reason})").ConfigureAwait(false);
        }
        else if (response.Events.Count == 0)
        {
            printer.Line($"progress notify: {response.Header.Revision}");
        }

        Print(printer, response);
        if (response.Canceled && !context.Flags.Get(s_interactive))
        {
            throw new CommandException(ExitCodes.Interrupted, "watch is canceled by the server");
        }

        foreach (Event change in command.Length == 0 ? [] : response.Events)
        {
            if (await Task.Run(() => Execute(command, response, change)).ConfigureAwait(false) is { } problem)
            {
                string words = string.Join(' ', command.Select(GoText.Quote));
                await Console.Error.WriteLineAsync($"command [{words}] error ({problem})").ConfigureAwait(false);
                return ExitCodes.Error;
            }
        }

        return ExitCodes.Success;
    }

    private static void Print(Printer printer, WatchResponse response) => printer.Print(response, () =>
    {
        foreach (Event change in response.Events)
        {
            printer.Line(TypeOf(change));
            if (change.PrevKv is { } previous)
            {
                printer.Pair(previous);
            }

            printer.Pair(change.Kv);
        }
    },
    json => json.Object(() =>
    {
        json.Name("Header").Object(() => json.HeaderFields(response.Header));
        json.Name("Events");
        if (response.Events.Count == 0)
        {
            json.Raw("null");
        }
        else
        {
            json.Array(response.Events, change => json.Object(() =>
            {
                json.Number("type", (long)change.Type);
                json.Pair("kv", change.Kv);
                json.Pair("prev_kv", change.PrevKv);
            }));
        }

        json.Name("CompactRevision").Raw($"{response.CompactRevision}");
        json.Name("Canceled").Raw(response.Canceled ? "true" : "false");
        json.Name("Created").Raw(response.Created ? "true" : "false");
        json.Name("CancelReason").Text(response.CancelReason);
    }),
    () =>
    {
        printer.HeaderFields(response.Header);
        foreach (Event change in response.Events)
        {
            printer.Field("Type", TypeOf(change));
            if (change.PrevKv is { } previous)
            {
                printer.PairFields("Prev", previous);
            }

            printer.PairFields("", change.Kv);
        }
    });

    private static string TypeOf(Event change) => change.Type == Event.Types.EventType.Put ? "PUT" : "DELETE";

    /// <summary>Runs the command for an event. Returns the error message, or null on success.</summary>
    private static string? Execute(string[] command, WatchResponse response, Event change) => ChildProcess.Run(command,
        new Dictionary<string, string>
        {
            ["ETCD_WATCH_REVISION"] = $"{response.Header.Revision}",
            ["ETCD_WATCH_EVENT_TYPE"] = GoText.Quote(TypeOf(change)),
            ["ETCD_WATCH_KEY"] = GoText.Quote(change.Kv.Key.Span),
            ["ETCD_WATCH_VALUE"] = GoText.Quote(change.Kv.Value.Span),
        }).Fault;
}
