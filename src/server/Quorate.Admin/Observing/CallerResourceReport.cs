using Quorate.Protocol.Observing;

namespace Quorate.Admin.Observing;

/// <summary>
/// Adds up each caller's connections, calls, streams, leases and watchers over all members, and lists the running calls.
/// </summary>
/// <param name="members">The members that have responded.</param>
internal sealed class CallerResourceReport(IReadOnlyList<(string Member, HeldResources Held)> members)
{
    /// <summary>
    /// The figures that are shown for each caller: the column title, the name in JSON, and the function that returns the value.
    /// </summary>
    public static readonly (string Title, string Name, Func<Holder, long> Of)[] Figures =
    [
        ("Conns", "connections", each => each.Connections), ("Calls", "running_calls", each => each.Calls),
        ("Streams", "streams", each => each.Streams), ("Leases", "leases", each => each.Leases),
        ("Watchers", "watchers", each => each.Watchers), ("Lagging", "lagging_watchers", each => each.LaggingWatchers),
    ];

    public static readonly string[] HolderTitles = ["User", "Host", .. Figures.Select(figure => figure.Title)];

    public static readonly string[] CallTitles = ["Age", "Member", "User", "Address", "Method", "Key"];

    /// <summary>
    /// A caller is highlighted only if it holds at least this many resources of one kind, or a lagging watcher. Ordinary clients,
    /// and the command itself, hold fewer.
    /// </summary>
    private const int Many = 20;

    private const int LongMilliseconds = 1000;

    private readonly HeldResources[] _reports = [.. members.Select(each => each.Held)];

    /// <summary>
    /// The callers with their totals. Each is ranked by the kind of resource of which it holds the largest share, such as 90% of
    /// all watchers.
    /// </summary>
    public Holder[] Holders => field ??= Rank([.. _reports.SelectMany(each => each.Holders)
        .GroupBy(each => (each.User, each.Host), (caller, same) => new Holder
        {
            User = caller.User,
            Host = caller.Host,
            Connections = same.Sum(each => each.Connections),
            Calls = same.Sum(each => each.Calls),
            Streams = same.Sum(each => each.Streams),
            Leases = same.Sum(each => each.Leases),
            Watchers = same.Sum(each => each.Watchers),
            LaggingWatchers = same.Sum(each => each.LaggingWatchers),
        })]);

    /// <summary>
    /// The running calls, oldest first. Calls of the method CallLoad that are less than a second old are left out, because that
    /// is the call with which this report is fetched.
    /// </summary>
    public (string Member, RunningCall Call)[] Calls => field ??=
    [
        .. members.SelectMany(each => each.Held.Calls, (each, call) => (each.Member, call))
            .Where(each => each.call is not { Method: "CallLoad", AgeMs: < LongMilliseconds })
            .OrderByDescending(each => each.call.AgeMs),
    ];

    public static string[] CellsOf(Holder holder) =>
        [CallReportText.Name(holder.User), CallReportText.Name(holder.Host),
            .. Figures.Select(figure => CallReportText.Number(figure.Of(holder)))];

    public static string[] CellsOf(string member, RunningCall call, bool isHex) =>
    [
        CallReportText.Duration(call.AgeMs * 1e3), CallReportText.Name(member), CallReportText.Name(call.User),
        CallReportText.Name(call.Address), CallReportText.Name(call.Method),
        call.Key.IsEmpty ? CallReportText.None : CallReportText.Key(call.Key.Span, isHex),
    ];

    public IEnumerable<string> Highlights()
    {
        foreach ((string title, string name, Func<Holder, long> figure) in Figures)
        {
            if (Holders.MaxBy(figure) is { } most && figure(most) >= (title == "Lagging" ? 1 : Many))
            {
                yield return $"Most {name.Replace('_', ' ')}: {CallReportText.Who(most.User, most.Host)} ({figure(most)})";
            }
        }

        if (Calls is [(_, { AgeMs: >= LongMilliseconds } call), ..])
        {
            yield return $"Oldest running call: {CallReportText.Name(call.Method)} "
                + $"from {CallReportText.Who(call.User, call.Address)} "
                + $"({CallReportText.Duration(call.AgeMs * 1e3)})";
        }
    }

    public IEnumerable<string> NotesOnHolders()
    {
        if (_reports.Any(each => each.OmittedHolders > 0))
        {
            yield return "Members have left out the callers that hold least.";
        }

        long leases = _reports.Select(each => each.Leases).DefaultIfEmpty().Min();
        if (leases - _reports.Sum(each => each.AttributedLeases) is > 0 and long unknown)
        {
            yield return $"{unknown} of {leases} leases have no known holder. Only the member that granted a lease knows it, "
                + "until it restarts.";
        }
    }

    public IEnumerable<string> NotesOnCalls() => _reports.Sum(each => each.OmittedCalls) is > 0 and long omitted
        ? [$"Members have left out {omitted} younger calls."] : [];

    private static Holder[] Rank(Holder[] holders)
    {
        double[] totals = [.. Figures.Select(figure => Math.Max(1.0, holders.Sum(figure.Of)))];
        return [.. holders.OrderByDescending(holder => Figures.Zip(totals, (figure, total) => figure.Of(holder) / total).Max())];
    }
}
