using System.Text.Json;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.CommandLine;

namespace Quorate.Tools.Plans;

/// <summary>
/// Converts between times and the revisions of a running cluster. Revisions have no timestamps, but a member of Quorate records a
/// mark, which is the time and its current revision, every five seconds in which the revision has changed. It keeps these marks
/// in memory.
/// </summary>
/// <param name="members">The marks of each member: whole Unix seconds, and its revision at some point in that second.</param>
internal sealed class RevisionTimes(params IReadOnlyList<(long Seconds, long Revision)>[] members)
{
    private const int SecondsBetweenMarks = 5;
    private readonly List<(long Seconds, long Revision)> _marks = Merge(members);

    /// <summary>
    /// Fetches the marks (pairs of a time and a revision) from all endpoints of the client. An endpoint that does not answer
    /// contributes none, which is no error.
    /// </summary>
    public static async Task<RevisionTimes> ReadAsync(EtcdClient client, CancellationToken cancellation)
    {
        await client.Connection.SettleAsync(cancellation).ConfigureAwait(false);
        return new([.. await Task.WhenAll(client.Connection.Endpoints.GivenOrMovedTo
            .Select(endpoint => AskAsync(client, endpoint, cancellation))).ConfigureAwait(false)]);
    }

    /// <summary>The number of endpoints that have reported a revision from before the given time.</summary>
    public int MembersAt(DateTimeOffset time) => members.Count(own => own.Any(mark => mark.Seconds < time.ToUnixTimeSeconds()));

    /// <summary>Whether revisions with times are known, but none from before the second of the given time.</summary>
    public bool BeginAfter(DateTimeOffset time) => _marks.Count > 0 && _marks[0].Seconds >= time.ToUnixTimeSeconds();

    /// <summary>The last revision that was certainly made before a time.</summary>
    /// <exception cref="CommandException">The marks do not reach back to that time.</exception>
    public long Before(DateTimeOffset time) => LastBefore(time.ToUnixTimeSeconds()) ?? throw Unknown(time);

    /// <summary>
    /// The last revision that may have been made by a time. Members record their revision only every five seconds, so this looks
    /// at the records up to five seconds after that time.
    /// </summary>
    /// <exception cref="CommandException">The marks do not reach back to that time.</exception>
    public long Around(DateTimeOffset time) =>
        LastBefore(time.ToUnixTimeSeconds() + SecondsBetweenMarks + 1) ?? throw Unknown(time);

    /// <summary>
    /// The time of the first mark that has reached a revision, which is normally up to five seconds after the revision was made.
    /// Null unless one mark is below the revision and one has reached it.
    /// </summary>
    public DateTimeOffset? TimeOf(long revision)
    {
        int low = 0, high = _marks.Count;
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = _marks[middle].Revision >= revision ? (low, middle) : (middle + 1, high);
        }

        return low > 0 && low < _marks.Count ? DateTimeOffset.FromUnixTimeSeconds(_marks[low].Seconds) : null;
    }

    /// <summary>
    /// The period in which a revision was applied, given its <see cref="TimeOf"/>: from the member's previous look at its
    /// revision to the end of the mark's second. The console's times.js has the same rule.
    /// </summary>
    public static (DateTimeOffset Earliest, DateTimeOffset Latest) PeriodOf(DateTimeOffset mark) =>
        (mark.AddSeconds(-SecondsBetweenMarks), mark.AddSeconds(1));

    /// <summary>
    /// Merges the marks of all members. A member that was behind or cut off has recorded revisions that were already old, so a
    /// mark is kept only if its revision is higher than all earlier ones.
    /// </summary>
    private static List<(long Seconds, long Revision)> Merge(IReadOnlyList<(long Seconds, long Revision)>[] members)
    {
        List<(long Seconds, long Revision)> merged = [];
        foreach ((long Seconds, long Revision) mark in members.SelectMany(own => own).OrderBy(mark => mark.Seconds))
        {
            if (merged.Count == 0 || mark.Revision > merged[^1].Revision)
            {
                merged.Add(mark);
            }
        }

        return merged;
    }

    private long? LastBefore(long seconds) =>
        _marks.TakeWhile(mark => mark.Seconds < seconds).Select(mark => (long?)mark.Revision).LastOrDefault();

    private CommandException Unknown(DateTimeOffset time) => new(ExitCodes.Error, (_marks.Count == 0
        ? "no member reports revision timestamps (Go etcd and gRPC proxies have none)"
        : $"the members have no revision timestamps before {TimeText.Text(1000 * (_marks[0].Seconds + 1))}, "
            + $"and {TimeText.Text(time)} is earlier") + ": give a revision instead, or a backup with etcdutl's --from");

    private static async Task<List<(long Seconds, long Revision)>> AskAsync(EtcdClient client, string endpoint,
        CancellationToken cancellation)
    {
        byte[]? json =
            await MemberHttp.TryGetAsync(client.Connection, endpoint, "/quorate/revisions", cancellation).ConfigureAwait(false);
        try
        {
            return json is null ? [] : [.. JsonElement.Parse(json).GetProperty("revisions").EnumerateArray()
                .Select(mark => (mark[0].GetInt64(), mark[1].GetInt64()))];
        }
        catch (Exception error) when (error is JsonException or KeyNotFoundException or InvalidOperationException)
        {
            return [];
        }
    }
}
