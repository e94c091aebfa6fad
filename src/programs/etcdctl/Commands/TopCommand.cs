using Quorate.Admin.Observing;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Observing;
using Quorate.Etcdctl.Terminal;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "top": who loads the cluster.</summary>
internal static class TopCommand
{
    private static readonly TimeSpan s_refresh = TimeSpan.FromSeconds(2);

    public static readonly CtlCommand Command = new("top", "[options]",
        "Shows who loads the cluster, summed over all members. TIME/S is how long calls were in progress per second. On a "
        + "terminal it refreshes until you press Ctrl+C; in a pipe it prints once. Users without the root role see only "
        + "themselves", "etcdctl top --by=prefix --sort=bytes", flags => flags
            .Add("by", FlagSet.Kind.Text, "caller", "What the rows are: caller (user and host), user, prefix or member")
            .Add("sort", FlagSet.Kind.Text, "share",
                "Order of the rows: calls, writes, bytes, time, watchers, or share (of calls, bytes and time together)")
            .Add("window", FlagSet.Kind.Duration, "1m0s", "How far to look back, from 1s to 1h; rounded up by at most 5s")
            .Add("depth", FlagSet.Kind.Unsigned, "0",
                "With --by=prefix, group at this level, from 1 to 6. 0 lists all levels; a folder includes its subfolders")
            .Add("limit", FlagSet.Kind.Unsigned, "15", "Maximum number of rows; 0 for all")
            .Add("once", FlagSet.Kind.Boolean, "false", "Print once, even on a terminal"),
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
        else if (Console.IsOutputRedirected || context.Flags.Boolean("once") || context.Variable("TERM") == "dumb")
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
        _ when context.Format is "fields" or "protobuf" => "top supports only the output formats simple, table and json",
        var flags when flags.Text("by") is not ("caller" or "user" or "prefix" or "member") =>
            "--by must be caller, user, prefix or member",
        var flags when !TopReport.Sorts.Contains(flags.Text("sort")) =>
            $"--sort must be one of {string.Join(", ", TopReport.Sorts)}",
        var flags when flags.Duration("window").TotalSeconds is < 1 or > 3600 => "--window must be between 1s and 1h",
        var flags when flags.Integer("depth") is < 0 or > 6 => "--depth must be between 0 and 6",
        var flags when flags.IsSet("depth") && flags.Text("by") != "prefix" => "--depth needs --by=prefix",
        _ => null,
    };

    private static async Task RefreshAsync(CtlContext context, EtcdClient client, TopOutput output)
    {
        using var signals = new Signals();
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
                failure = $"\nThese figures are out of date: {Cells.Text(error.Message)}\n";
            }
        }
    }

    private static async Task<TopOutput> MeasureAsync(CtlContext context, EtcdClient client, CancellationToken cancellation)
    {
        FlagSet flags = context.Flags;
        TopReport report =
            await TopReport.ReadAsync(client, flags.Duration("window"), flags.Text("sort"), cancellation).ConfigureAwait(false);
        IEnumerable<TopRow> rows = flags.Text("by") switch
        {
            "prefix" when report.IsOwnOnly =>
                throw new CommandException(ExitCodes.Error, "permission denied: --by=prefix needs the root role"),
            "prefix" => report.ByPrefix((int)flags.Integer("depth")),
            "member" => report.ByMember(),
            var by => report.ByCaller(withHost: by == "caller"),
        };
        int limit = flags.Integer("limit") > 0 ? int.CreateSaturating(flags.Integer("limit")) : int.MaxValue;
        return new TopOutput(report, flags.Text("by"), [.. rows], limit, flags.Duration("window"), context.IsHex);
    }
}
