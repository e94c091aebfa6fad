using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.Observing;
using Action = Quorate.Protocol.Observing.KeyAccess.Types.Action;
using Kind = Quorate.Protocol.Observing.CallRecord.Types.Kind;

namespace Quorate.Admin.Observing;

/// <summary>
/// The result of "calls". It merges the recorded calls of all members by time, and says which calls may be missing.
/// </summary>
internal sealed class CallsReport(IReadOnlyList<(Member Member, CallListResponse? Response, string Error)> members,
    CallListRequest request)
{
    public const string OlderCallsNote = "Older calls match as well; raise --limit, or select with --kind, to see them.";

    private readonly (string Member, CallListResponse Response)[] _responses =
        [.. members.Where(each => each.Response is not null)
            .Select(each => (CallReportText.NameOf(each.Member), each.Response!))];

    public (string Member, CallRecord Call)[] Records => field ??=
    [
        .. _responses.SelectMany(each => each.Response.Records.Select(call => (each.Member, call)))
            .OrderBy(each => each.call.TimeUnixMs).ThenBy(each => each.call.Revision).TakeLast((int)request.Limit),
    ];

    public bool IsAboutSlowCalls => request.Kinds is [Kind.Slow];

    /// <summary>
    /// Likely causes of slow calls: the cluster's slow disks and links, followed by its other faults. Empty unless only slow
    /// calls were requested.
    /// </summary>
    public IReadOnlyList<string> Causes { get; private init; } = [];

    /// <exception cref="EtcdException">No member responds.</exception>
    public static async Task<CallsReport> ReadAsync(EtcdClient client, CallListRequest request, CancellationToken cancellation)
    {
        Task<string[]> causes =
            request.Kinds is [Kind.Slow] ? FindCausesAsync(client, cancellation) : Task.FromResult<string[]>([]);
        return new CallsReport(await MemberSurvey.AskAsync(client.Connection,
            (calls, options) => new Calls.CallsClient(calls).CallListAsync(request, options), response => response.Header,
            CallReportText.NotRecorded, cancellation).ConfigureAwait(false), request)
        {
            Causes = await causes.ConfigureAwait(false),
        };
    }

    /// <summary>Converts names of kinds of calls, or the single word "all", to the kinds; null if a name is unknown.</summary>
    public static Kind[]? ParseKinds(IReadOnlyList<string> names)
    {
        Kind[] kinds = names is ["all"] ? Enum.GetValues<Kind>()[1..]
            : [.. names.Select(name => Array.Find(Enum.GetValues<Kind>(), each => CallRowFormatter.NameOf(each) == name.Trim()))];
        return kinds.Contains(Kind.Unspecified) ? null : kinds;
    }

    public IEnumerable<string> Notes() => Gaps().Append(NoteOnStart());

    /// <summary>
    /// Says since when the members have recorded calls. Unlike the notes of <c>Gaps</c>, this one applies to every report.
    /// </summary>
    public string NoteOnStart()
    {
        IEnumerable<string> starts =
            _responses.Select(each =>
                $"{CallReportText.Name(each.Member)} {CallRowFormatter.TimeOf(each.Response.StartedUnixMs)}");
        return $"Records begin when a member starts ({string.Join(", ", starts)}). `etcd --audit-log` keeps them longer.";
    }

    /// <summary>Returns a sentence for each reason why calls that match may be missing.</summary>
    public IEnumerable<string> Gaps()
    {
        if (FindUnrecordedChange() is { } change)
        {
            yield return change;
        }

        if (_responses.Any(each => each.Response.More) || _responses.Sum(each => each.Response.Records.Count) > Records.Length)
        {
            yield return OlderCallsNote;
        }

        if (request is { Key.IsEmpty: false, RangeEnd.IsEmpty: true }
            && Records.Any(each => each.Call.Keys.Any(access => access is { Deleted: > 0, RangeEnd.IsEmpty: false })))
        {
            yield return "A deleted range is listed if it covers the key, even if the key did not exist then. `etcdutl changes` "
                + "shows the revision at which it was deleted.";
        }

        foreach (string note in CallReportText.NotesOnMissing(members))
        {
            yield return note;
        }

        if (_responses.Any(each => each.Response.IsOwnOnly))
        {
            yield return CallReportText.OwnOnlyNote;
        }

        foreach ((string member, CallListResponse response) in _responses.Where(each => each.Response.Horizons.Count > 0))
        {
            IEnumerable<string> ends =
                response.Horizons.Select(each =>
                    $"{CallRowFormatter.NameOf(each.Kind)} until {CallRowFormatter.TimeOf(each.TimeUnixMs)}");
            yield return $"{CallReportText.Name(member)} has discarded older records: {string.Join(", ", ends)}.";
        }
    }

    /// <summary>
    /// Returns a note if the members' responses show that the latest change of the requested key is not among the listed calls.
    /// Returns null if they do not show that, or if the request excludes writes. Without the note, readers would take the last
    /// listed call for the cause of the key's present state.
    /// </summary>
    private string? FindUnrecordedChange()
    {
        CallListResponse? latest = _responses.Select(each => each.Response).Where(each => each.HasModRevision)
            .MaxBy(each => each.Header.Revision);
        if (latest is null || (request.Kinds.Count > 0 && !request.Kinds.Contains(Kind.Write)))
        {
            return null;
        }

        string key = CallReportText.Key(request.Key.Span, isHex: false);
        long written = LastRevision(access => access.Action == Action.Put
            && (access.IsTruncated ? request.Key.Span.StartsWith(access.Key.Span) : access.Key == request.Key));
        long deleted = LastRevision(access => access.Deleted > 0 && (access.Key == request.Key || !access.RangeEnd.IsEmpty));
        return latest.ModRevision switch
        {
            > 0 when written < latest.ModRevision =>
                $"The current value of {key} is from revision {latest.ModRevision}, which has no record here.",
            0 when written > deleted && written <= latest.Header.Revision =>
                $"{key} no longer exists, and its deletion has no record here.",
            _ => null,
        };

        long LastRevision(Func<KeyAccess, bool> matches) =>
            Records.Where(each => each.Call.Keys.Any(matches)).Select(each => each.Call.Revision).DefaultIfEmpty().Max();
    }

    /// <summary>
    /// Describes the cluster's slow disks and links, and then all its faults. A fault of any member can slow calls down, because
    /// the quorum for a write must then be formed without that member, possibly from slower ones.
    /// </summary>
    private static async Task<string[]> FindCausesAsync(EtcdClient client, CancellationToken cancellation)
    {
        try
        {
            ClusterVerdict verdict = await client.GetVerdictAsync(cancellation).ConfigureAwait(false);
            return [.. verdict.Concerns.Where(concern => concern.Kind is ConcernKind.SlowDisk or ConcernKind.SlowLink)
                .Union(verdict.Concerns.Where(concern => concern.IsFault)).Select(concern => concern.ToString())];
        }
        catch (EtcdException error)
        {
            return [$"The members' disks and links could not be checked: {CallReportText.Text(error.Message)}."];
        }
    }
}
