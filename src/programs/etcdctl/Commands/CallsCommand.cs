using Google.Protobuf;
using Quorate.Admin.Observing;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Observing;
using Quorate.Protocol.Observing;
using Quorate.Tools;
using Kind = Quorate.Protocol.Observing.CallRecord.Types.Kind;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "calls": who did what, and what was slow.</summary>
internal static class CallsCommand
{
    private static readonly Flag<bool> s_prefix = Flag.Boolean("prefix",
        "Show the calls on all keys that begin with the given key; the default for a key that ends with a slash");
    private static readonly Flag<string> s_caller = Flag.Text("caller", "",
        "Show only the calls of this user, or of certificates with this name");
    private static readonly Flag<IReadOnlyList<string>> s_kind = Flag.List("kind", "",
        "Kinds of calls: write, delete, admin, failed (includes refused), slow, login or all. By default, all but login with "
        + "a key or --caller, and otherwise delete and admin")
        .Suggest("write", "delete", "admin", "failed", "slow", "login", "all");
    private static readonly Flag<bool> s_slow = Flag.Boolean("slow",
        "Show why writes are slow: slow calls with their time in queue, commit and apply, and any slow disk or link. Cannot be "
        + "combined with --kind");
    private static readonly Flag<int> s_limit = CommonFlags.Limit(30, "Number of calls to show, the newest last", max: 10_000);

    public static readonly CtlCommand Command = new("calls", "[key or prefix/] [options]",
        "Shows who deleted or changed a key, from the recent calls that Quorate members keep in memory. Without a key, it lists "
        + "deletions, lease expiries and administrative changes. Users without the role root or quorate-observer see only "
        + "their own calls",
        "etcdctl calls /config/database", flags => flags
            .Add(s_prefix, s_caller, s_kind, s_slow, CommonFlags.Since, s_limit, CommonFlags.SimpleTableOrJson),
        RunAsync);

    private static async Task<int> RunAsync(CtlContext context)
    {
        CallListRequest request = RequestOf(context);
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        CallsReport report = await CallsReport.ReadAsync(client, request, CancellationToken.None).ConfigureAwait(false);
        new CallsOutput(report, context.Printer).Print();
        return ExitCodes.Success;
    }

    private static CallListRequest RequestOf(CtlContext context)
    {
        FlagSet flags = context.Flags;
        string? key = KeyOf(context);
        string? error = flags switch
        {
            _ when flags.Get(s_slow) && flags.IsSet(s_kind) => "--slow and --kind cannot be used together",
            _ when flags.Get(s_prefix) && key is null => "--prefix needs a key",
            _ when !flags.Get(s_prefix) && key is "" => "the key is empty",
            _ => null,
        };
        if (error is not null)
        {
            throw CommandException.BadArguments(error);
        }

        bool isPrefix = flags.IsSet(s_prefix) ? flags.Get(s_prefix) : key is [.., '/'];
        KeyCommands.SetRange([key ?? ""], isPrefix, false, out ByteString start, out ByteString end);
        return new CallListRequest
        {
            Key = start,
            RangeEnd = end,
            User = flags.Get(s_caller),
            Kinds = { KindsOf(flags, isFiltered: key is not null || flags.Get(s_caller).Length > 0) },
            MaxAgeMs = flags.Get(CommonFlags.Since) is { } since
                ? Math.Max(1, (long)Math.Ceiling(since.Age.TotalMilliseconds)) : 0,
            Limit = flags.Get(s_limit),
        };
    }

    private static string? KeyOf(CtlContext context)
    {
        if (context.Arguments.Count > 1)
        {
            throw CommandException.BadArguments("calls takes at most one key");
        }

        // The global flag --key names the private key of a TLS certificate. Without --cert it is useless for that, so the user
        // must mean the key whose calls are to be shown.
        if (context.Arguments.Count == 0 && context.Flags.IsSet(ConnectionFlags.Key)
            && context.Flags.Get(ConnectionFlags.Cert).Length == 0)
        {
            return context.Flags.Take(ConnectionFlags.Key);
        }

        return context.Arguments.Count == 0 ? null : context.Arguments[0];
    }

    private static Kind[] KindsOf(FlagSet flags, bool isFiltered) => flags.Get(s_kind) switch
    {
        [] when flags.Get(s_slow) => [Kind.Slow],
        [] when !isFiltered => [Kind.Delete, Kind.Admin],
        var names => CallsReport.ParseKinds(names)
            ?? throw CommandException.BadArguments("--kind must be all, or a list of write, delete, admin, failed, slow, login"),
    };
}
