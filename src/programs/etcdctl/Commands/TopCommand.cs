using Quorate.Admin.Observing;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Observing;
using Quorate.Etcdctl.Terminal;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "top": shows which callers, prefixes, keys or members account for the load of the cluster.</summary>
internal static class TopCommand
{
    private static readonly Flag<string> s_by = Flag.Choice("by", "caller",
        ["caller", "user", "prefix", "key", "member", "holder", "call"],
        "What the rows are: caller (user and host), user, prefix, key or member for the load; holder for the connections, "
        + "leases and watchers that each caller has now; call for running calls, the oldest first");
    private static readonly Flag<string> s_sort = Flag.Choice("sort", "share", TopReport.Sorts,
        "Order of the rows: calls, writes, bytes, time, watchers, or share (of calls, bytes and time together). Not for "
        + "--by=holder or --by=call");
    private static readonly Flag<TimeSpan> s_window = Flag.Duration("window", "1m0s",
        "How far to look back, from 1s to 1h; rounded up by at most 5s. Not for --by=holder or --by=call")
        .Where(window => window.TotalSeconds is >= 1 and <= 3600, "must be between 1s and 1h");
    private static readonly Flag<long> s_depth = Flag.Unsigned("depth", 0,
        "With --by=prefix, group at this level, from 1 to 6. 0 lists all levels; a folder includes its subfolders")
        .Where(depth => depth <= 6, "must be between 0 and 6");
    private static readonly Flag<bool> s_once = Flag.Boolean("once", "Print once, even on a terminal");
    private static readonly Flag<int> s_limit = CommonFlags.Limit(15, "Number of rows to show");
    private static readonly TimeSpan s_refresh = TimeSpan.FromSeconds(2);

    public static readonly CtlCommand Command = new("top", "[options]",
        "Shows who loads the cluster, summed over its Quorate members. TIME is how long calls were in progress per second, and "
        + "FAILED counts errors and failed compare-and-swaps; -w table has more figures. On a terminal it refreshes until you "
        + "press Ctrl+C; in a pipe or with -w json it prints once. Users without the role root or quorate-observer see only "
        + "themselves, and cannot use --by=prefix or --by=key",
        "etcdctl top --by=prefix --sort=bytes", flags => flags
            .Add(s_by, s_sort, s_window, s_depth, s_once, s_limit, CommonFlags.SimpleTableOrJson),
        RunAsync);

    private static async Task<int> RunAsync(CtlContext context)
    {
        if (FindError(context) is { } error)
        {
            throw CommandException.BadArguments(error);
        }

        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        TopOutput output = await MeasureAsync(context, client, CancellationToken.None).ConfigureAwait(false);
        if (context.Format == "json")
        {
            context.Printer.Print(null, () => { }, output.WriteJson);
        }
        else if (Console.IsOutputRedirected || context.Flags.Get(s_once) || context.Variable("TERM") == "dumb")
        {
            context.Printer.Write(output.ToText(hasBorders: context.Format == "table"));
        }
        else
        {
            await RefreshAsync(context, client, output).ConfigureAwait(false);
        }

        return ExitCodes.Success;
    }

    private static string? FindError(CtlContext context) => context.Flags switch
    {
        _ when context.Arguments.Count > 0 => "top takes no arguments",
        var flags when flags.IsSet(s_depth) && flags.Get(s_by) != "prefix" => "--depth needs --by=prefix",
        var flags when flags.Get(s_by) is "holder" or "call" && (flags.IsSet(s_sort) || flags.IsSet(s_window)) =>
            $"--by={flags.Get(s_by)} shows the present, and takes neither --sort nor --window",
        _ => null,
    };

    private static async Task RefreshAsync(CtlContext context, EtcdClient client, TopOutput output)
    {
        using var signals = new SignalCancellation();
        for (string failure = ""; !signals.Token.IsCancellationRequested;)
        {
            LiveScreen.Show(output.ToText(hasBorders: context.Format == "table") + failure);
            try
            {
                await Task.Delay(s_refresh, signals.Token).ConfigureAwait(false);
                (output, failure) = (await MeasureAsync(context, client, signals.Token).ConfigureAwait(false), "");
            }
            catch (Exception error) when (error is OperationCanceledException or EtcdException { IsTransient: true })
            {
                failure = $"\nThese figures are out of date: {CallReportText.Text(error.Message)}\n";
            }
        }
    }

    private static async Task<TopOutput> MeasureAsync(CtlContext context, EtcdClient client, CancellationToken cancellation)
    {
        FlagSet flags = context.Flags;
        TopReport report =
            await TopReport.ReadAsync(client, flags.Get(s_window), flags.Get(s_sort), cancellation).ConfigureAwait(false);
        (string by, TimeSpan window) = (flags.Get(s_by), flags.Get(s_window));
        var load = new TopLoadView(report, by, isWide: context.Format == "table", context.IsHex);
        TopView view = by switch
        {
            "prefix" or "key" when report.IsOwnOnly =>
                throw new CommandException(ExitCodes.Error,
                    $"permission denied: --by={by} needs the role root or quorate-observer"),
            "prefix" => load.Of(report.ByPrefix((int)flags.Get(s_depth)), window),
            "key" => load.Of(report.ByKey(), window),
            "member" => load.Of(report.ByMember(), window),
            "holder" => TopResourceViews.OfHolders(report),
            "call" => TopResourceViews.OfCalls(report, context.IsHex),
            _ => load.Of(report.ByCaller(withHost: by == "caller"), window),
        };
        return new TopOutput(report, by, view, flags.Get(s_limit));
    }
}
