using Google.Protobuf;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol;
using Quorate.Protocol.Observing;

namespace Quorate.Admin.Observing;

/// <summary>Merges and ranks the load of all members.</summary>
/// <param name="sort">One of <see cref="Sorts"/>.</param>
internal sealed class TopReport(IReadOnlyList<(Member Member, CallLoadResponse? Response, string Error)> members, string sort)
{
    /// <summary>Goes with the rows of prefixes and keys, whose figures would otherwise seem to contradict the summary.</summary>
    public const string OperationsNote =
        "Prefixes and keys count each operation of a transaction, so they can exceed the total, which counts it as one call.";

    public static readonly string[] Sorts = ["share", "calls", "writes", "bytes", "time", "watchers"];

    /// <summary>
    /// In the view by prefix, a folder is left out if its subfolders account for at least this share of its calls, bytes and
    /// watchers. <c>ByPrefix</c> decides which folders that applies to, and whether their subfolders count together.
    /// </summary>
    private const double NearlyAll = 0.95;

    /// <summary>The key with the most calls is highlighted only if it gets at least this share of all calls.</summary>
    private const double Hot = 0.05;

    private readonly CallLoadResponse[] _responses = [.. members.Select(each => each.Response).OfType<CallLoadResponse>()];

    public TopRow Total => field ??= new TopRow { Loads = [.. _responses.Select(each => (each.Total, each.DurationMs))] };

    public TimeSpan Duration => TimeSpan.FromMilliseconds(_responses.Select(each => each.DurationMs).DefaultIfEmpty().Max());

    public bool IsOwnOnly => _responses.Any(each => each.IsOwnOnly);

    public string Sort => sort;

    public CallerResourceReport Held => field ??= new CallerResourceReport(
        [.. members.Where(each => each.Response is not null)
            .Select(each => (CallReportText.NameOf(each.Member), each.Response!.Held))]);

    public string Summary
    {
        get
        {
            string[] total = Total.Figures();
            string part = _responses.Length < members.Count ? $", at only {_responses.Length} of {members.Count} members" : "";
            return $"Last {GoText.Duration(TimeSpan.FromSeconds((long)Duration.TotalSeconds))}{part}: {total[0]} calls/s, "
                + $"{total[1]} writes/s, {total[3]}/s in, {total[4]}/s out, {total[6]} watchers";
        }
    }

    /// <exception cref="EtcdException">No member responds.</exception>
    public static async Task<TopReport> ReadAsync(EtcdClient client, TimeSpan window, string sort, CancellationToken cancellation)
    {
        var request = new CallLoadRequest { Seconds = (long)Math.Ceiling(window.TotalSeconds) };
        return new TopReport(await MemberSurvey.AskAsync(client.Connection,
            (calls, options) => new Calls.CallsClient(calls).CallLoadAsync(request, options), response => response.Header,
            CallReportText.NotRecorded, cancellation).ConfigureAwait(false), sort);
    }

    public IEnumerable<TopRow> ByMember() => Rank(members.Where(each => each.Response is not null).Select(each =>
        new TopRow { Name = CallReportText.NameOf(each.Member), Loads = [(each.Response!.Total, each.Response.DurationMs)] }));

    public IEnumerable<TopRow> ByCaller(bool withHost) => Rank(
        from response in _responses
        from caller in response.Callers
        group (caller, response.DurationMs) by (caller.User, Host: withHost ? caller.Host : "") into same
        select new TopRow
        {
            Name = same.Key.User,
            Host = same.Key.Host,
            Loads = [.. same.Select(each => (each.caller.Load, each.DurationMs))],
            Parts = [.. Rank(PartsOf(same))],
        });

    /// <param name="depth">
    /// The level of the folders to list. A folder above that level is listed too, unless its subfolders together have nearly all
    /// of its load. 0 lists all levels, except for folders in which a single subfolder has nearly all of the load.
    /// </param>
    public IEnumerable<TopRow> ByPrefix(int depth)
    {
        IEnumerable<TopRow> merged =
            from response in _responses
            from each in response.Prefixes
            group (each.Load, response.DurationMs) by each.Prefix into same
            select new TopRow { Prefix = same.Key, Loads = [.. same] };
        TopRow[] rows = [.. merged];
        ILookup<ByteString, TopRow> children = rows.Where(row => !row.Prefix.IsEmpty).ToLookup(row => ParentOf(row.Prefix));
        return Rank(depth > 0
            ? rows.Where(row => DepthOf(row.Prefix) == depth
                || (DepthOf(row.Prefix) < depth && !AreNearlyAll([.. children[row.Prefix]], row)))
            : rows.Where(row => !children[row.Prefix].Any(child => AreNearlyAll([child], row))));
    }

    public IEnumerable<TopRow> ByKey() => Rank(
        from response in _responses
        from each in response.Keys
        group (each.Load, response.DurationMs) by (each.Key, each.IsTruncated) into same
        select new TopRow { Prefix = same.Key.Key, IsTruncated = same.Key.IsTruncated, Loads = [.. same] });

    /// <summary>
    /// Returns lines that name the hottest key, the caller with the most failed compare-and-swaps, and notable holders of
    /// resources, so that the operator need not open every view to find them.
    /// </summary>
    public IEnumerable<string> Highlights(bool isHex)
    {
        if (ByKey().MaxBy(row => row.Rate(load => load.Calls)) is { } key
            && ShareOf(key, load => load.Calls) is >= Hot and var share)
        {
            yield return $"Hottest key: {key.KeyText(isHex)} ({Math.Min(100, Math.Round(100 * share))}% of calls)";
        }

        if (Total.Sum(load => load.Conflicts) > 0
            && ByCaller(withHost: true).MaxBy(row => row.Rate(load => load.Conflicts)) is { } loser)
        {
            yield return $"Most failed compare-and-swaps: {CallReportText.Who(loser.Name, loser.Host)} "
                + $"({CallReportText.Number(loser.Rate(load => load.Conflicts))}/s)";
        }

        foreach (string line in Held.Highlights())
        {
            yield return line;
        }
    }

    /// <summary>Says what the figures do not cover.</summary>
    public IEnumerable<string> Notes(TimeSpan window)
    {
        List<string> notes = [.. CallReportText.NotesOnMissing(members)];
        string[] shorter = [.. members.Where(each => each.Response?.DurationMs < window.TotalMilliseconds)
            .Select(each => $"{CallReportText.Name(CallReportText.NameOf(each.Member))} {each.Response!.DurationMs / 1000}s")];
        if (shorter.Length > 0)
        {
            notes.Add($"The window is shorter after a start, or with very many prefixes: {string.Join(", ", shorter)}.");
        }

        return IsOwnOnly ? notes.Append(CallReportText.OwnOnlyNote) : notes;
    }

    private static IEnumerable<TopRow> PartsOf(IEnumerable<(CallerLoad Caller, long Milliseconds)> callers) =>
        from each in callers
        from part in each.Caller.Methods
        group (part.Load, each.Milliseconds) by (part.Method, part.Prefix) into same
        select new TopRow { Name = same.Key.Method, Prefix = same.Key.Prefix, Loads = [.. same] };

    private static long BytesOf(Load load) => load.RequestBytes + load.ResponseBytes;

    private static int DepthOf(ByteString prefix) => prefix.IsEmpty ? 0 : prefix.Span[1..].Count((byte)'/');

    private static ByteString ParentOf(ByteString prefix) =>
        ByteString.CopyFrom(prefix.Span[..(prefix.Span[..^1].LastIndexOf((byte)'/') + 1)]);

    private static bool AreNearlyAll(TopRow[] parts, TopRow whole) =>
        ((Func<Load, long>[])[load => load.Calls, BytesOf, load => load.Watchers])
            .All(figure => parts.Sum(part => part.Sum(figure)) >= NearlyAll * whole.Sum(figure));

    private IEnumerable<TopRow> Rank(IEnumerable<TopRow> rows) => rows.OrderByDescending(row => sort switch
    {
        "calls" => row.Rate(load => load.Calls),
        "writes" => row.Rate(load => load.Writes),
        "bytes" => row.Rate(BytesOf),
        "time" => row.Rate(load => load.DurationUs),
        "watchers" => row.Sum(load => load.Watchers),
        _ => ShareOf(row, load => load.Calls) + ShareOf(row, BytesOf) + ShareOf(row, load => load.DurationUs),
    }).ThenByDescending(row => row.Sum(load => load.Watchers));

    private double ShareOf(TopRow row, Func<Load, long> figure) => row.Rate(figure) / Math.Max(Total.Rate(figure), 1e-9);
}
