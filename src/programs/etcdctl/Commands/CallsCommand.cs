using Google.Protobuf;
using Quorate.Admin.Observing;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Observing;
using Quorate.Protocol.Observing;
using Kind = Quorate.Protocol.Observing.CallRecord.Types.Kind;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "calls": who did what, and what was slow.</summary>
internal static class CallsCommand
{
    private const int MaxLimit = 10_000;

    public static readonly CtlCommand Command = new("calls", "[key] [options]",
        "Shows who deleted or changed a key, from the recent calls that all members keep in memory. Without a key, it lists "
        + "deletions, lease expiries and administrative changes. Users without the root role see only their own calls",
        "etcdctl calls /config/database", flags => flags
            .Add("prefix", FlagSet.Kind.Boolean, "false", "Show the calls on all keys that begin with the given key")
            .Add("caller", FlagSet.Kind.Text, "", "Show only the calls of this user, or of certificates with this common name")
            .Add("kind", FlagSet.Kind.List, "",
                "Kinds of calls: write, delete, admin, failed (includes refused), slow or all. By default, all with a key or "
                + "--caller, and otherwise delete and admin")
            .Add("slow", FlagSet.Kind.Boolean, "false",
                "Show why writes are slow: slow calls with their time in queue, commit and apply, and any slow disk or link")
            .Add("since", FlagSet.Kind.Duration, "0s", "Show only calls that are at most this old, such as 10m; 0s for all")
            .Add("limit", FlagSet.Kind.Unsigned, "30", $"Number of calls to show, the newest last; at most {MaxLimit}"),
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
            _ when flags.Integer("limit") is < 1 or > MaxLimit => $"--limit must be between 1 and {MaxLimit}",
            _ when flags.Duration("since") < TimeSpan.Zero => "--since must not be negative",
            _ when flags.Boolean("slow") && flags.IsSet("kind") => "--slow and --kind cannot be used together",
            _ when flags.Boolean("prefix") && key is null => "--prefix needs a key",
            _ when !flags.Boolean("prefix") && key is "" => "the key is empty",
            _ => null,
        };
        if (error is not null)
        {
            throw CommandException.BadArguments(error);
        }

        KeyCommands.SetRange([key ?? ""], flags.Boolean("prefix"), false, out ByteString start, out ByteString end);
        return new CallListRequest
        {
            Key = start,
            RangeEnd = end,
            User = flags.Text("caller"),
            Kinds = { KindsOf(flags, isFiltered: key is not null || flags.Text("caller").Length > 0) },
            MaxAgeMs = (long)Math.Ceiling(flags.Duration("since").TotalMilliseconds),
            Limit = flags.Integer("limit"),
        };
    }

    private static string? KeyOf(CtlContext context)
    {
        if (context.Arguments.Count > 1)
        {
            throw CommandException.BadArguments("calls takes at most one key");
        }

        // The global flag --key names a private key. Without a certificate, the user can only mean a key of the store.
        if (context.Arguments.Count == 0 && context.Flags.IsSet("key") && context.Flags.Text("cert").Length == 0)
        {
            return context.Flags.Take("key");
        }

        return context.Arguments.Count == 0 ? null : context.Arguments[0];
    }

    private static Kind[] KindsOf(FlagSet flags, bool isFiltered) => flags.List("kind") switch
    {
        [] when flags.Boolean("slow") => [Kind.Slow],
        [] when !isFiltered => [Kind.Delete, Kind.Admin],
        var names => CallsReport.ParseKinds(names)
            ?? throw CommandException.BadArguments("--kind must be all, or a list of write, delete, admin, failed and slow"),
    };
}
