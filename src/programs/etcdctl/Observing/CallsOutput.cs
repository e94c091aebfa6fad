using System.Globalization;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol;
using Quorate.Protocol.Observing;
using Action = Quorate.Protocol.Observing.KeyAccess.Types.Action;
using Kind = Quorate.Protocol.Observing.CallRecord.Types.Kind;

namespace Quorate.Etcdctl.Observing;

/// <summary>Merges the records of all members by time, and prints them with what they do not cover.</summary>
internal sealed class CallsOutput(IReadOnlyList<(Member Member, CallListResponse? Response, string Error)> members,
    CallListRequest request, Printer printer)
{
    private const int ShownKeys = 3;

    private readonly (string Member, CallListResponse Response)[] _responses =
        [.. members.Where(each => each.Response is not null).Select(each => (Cells.NameOf(each.Member), each.Response!))];

    private (string Member, CallRecord Call)[] Records => field ??=
    [
        .. _responses.SelectMany(each => each.Response.Records.Select(call => (each.Member, call)))
            .OrderBy(each => each.call.TimeUnixMs).TakeLast((int)request.Limit),
    ];

    private bool IsAboutSlowCalls => request.Kinds is [Kind.Slow];

    public static string NameOf(Kind kind) => kind.ToString().ToLowerInvariant();

    /// <param name="causes">What the cluster's verdict says about slow disks and links.</param>
    public void Print(IReadOnlyList<string> causes)
    {
        bool hasNotes = false;
        string[] notes = [.. causes, .. Notes()];
        printer.Print(null, () => printer.Write(Records.Length == 0 ? "No recorded call matches.\n" : ToTable().ToColumns()),
            json => json.Object(() =>
            {
                json.Name("calls").Array(Records, each => json.Object(() => WriteJson(json, each.Member, each.Call)));
                json.Name("notes").Array(notes, json.Text);
                hasNotes = true;
            }), table: ToTable);
        if (!hasNotes)
        {
            printer.Line($"\n{string.Join('\n', notes)}");
        }
    }

    private static string TimeOf(long unixMilliseconds, string format = "yyyy-MM-dd'T'HH:mm:ss'Z'") =>
        DateTimeOffset.FromUnixTimeMilliseconds(unixMilliseconds).ToString(format, CultureInfo.InvariantCulture);

    private static string NameOf(Action action) => action.ToString().ToLowerInvariant();

    private static bool IsUncertain(CallRecord call) =>
        call is { Outcome: not "OK", Revision: 0 } && call.Kinds.Any(kind => kind is Kind.Write or Kind.Delete or Kind.Admin);

    private static string[] PhasesOf(CallRecord call) => call is { QueueUs: 0, CommitUs: 0, ApplyUs: 0 }
        ? [Cells.None, Cells.None, Cells.None]
        : [Cells.Duration(call.QueueUs), Cells.Duration(call.CommitUs), Cells.Duration(call.ApplyUs)];

    private static void WriteJson(JsonWriter json, string member, CallRecord call)
    {
        json.Name("time").Text(TimeOf(call.TimeUnixMs, "yyyy-MM-dd'T'HH:mm:ss.fff'Z'"));
        json.Name("member").Text(member);
        json.Name("user").Text(call.User);
        json.Name("address").Text(call.Address);
        json.Name("method").Text(call.Method);
        json.Name("kinds").Array(call.Kinds, kind => json.Text(NameOf(kind)));
        json.Name("keys").Array(call.Keys, access => json.Object(() =>
        {
            json.Name("action").Text(NameOf(access.Action));
            json.Bytes("key", access.Key);
            json.Bytes("range_end", access.RangeEnd);
            json.Number("deleted", access.Deleted);
            json.Truth("is_truncated", access.IsTruncated);
        }));
        json.Number("omitted_keys", call.OmittedKeys);
        json.OptionalText("subject", call.Subject);
        json.Number("revision", call.Revision);
        json.Name("outcome").Text(call.Outcome);
        json.OptionalText("error", call.Error);
        json.Always("request_bytes", call.RequestBytes);
        json.Always("response_bytes", call.ResponseBytes);
        json.Always("duration_us", call.DurationUs);
        json.Always("queue_us", call.QueueUs);
        json.Always("commit_us", call.CommitUs);
        json.Always("apply_us", call.ApplyUs);
    }

    private Table ToTable()
    {
        string[] figures = IsAboutSlowCalls ? ["Took", "Queue", "Commit", "Apply"] : ["Revision"];
        var table = new Table(["Time", "Member", "User", "Address", "Method", .. figures, "Outcome", "Details"]);
        foreach ((string member, CallRecord call) in Records)
        {
            string revision = call.Revision == 0 ? Cells.None : call.Revision.ToString(CultureInfo.InvariantCulture);
            figures = IsAboutSlowCalls ? [Cells.Duration(call.DurationUs), .. PhasesOf(call)] : [revision];
            table.Add([TimeOf(call.TimeUnixMs), Cells.Name(member), Cells.Name(call.User), Cells.Name(call.Address),
                Cells.Name(call.Method), .. figures, Cells.Name(call.Outcome), DetailsOf(call)]);
        }

        return table;
    }

    private string DetailsOf(CallRecord call)
    {
        long more = call.OmittedKeys + Math.Max(0, call.Keys.Count - ShownKeys);
        string[] parts =
        [
            .. call.Keys.OrderByDescending(access => access.Action).Take(ShownKeys).Select(access => TextOf(call, access)),
            more > 0 ? $"{more} more" : "", Cells.Text(call.Subject), Cells.Text(call.Error),
            IsUncertain(call) ? "may have taken effect" : "",
        ];
        return string.Join("; ", parts.Where(part => part.Length > 0));
    }

    private string TextOf(CallRecord call, KeyAccess access)
    {
        ReadOnlySpan<byte> key = access.Key.Span, end = access.RangeEnd.Span;
        string first = Cells.Key(key, printer.IsHex);
        string range = end switch
        {
            [] => first,
            [0] => key is [] or [0] ? "all keys" : $"from {first}",
            [.. var stem, var last] when key.Length == end.Length && key.StartsWith(stem) && key[^1] + 1 == last =>
                $"prefix {first}",
            _ => $"from {first} to {Cells.Key(end, printer.IsHex)}",
        };
        bool hasCount = access.Action == Action.Delete && call.Revision != 0 && (!end.IsEmpty || access.Deleted == 0);
        return $"{NameOf(access.Action)} {range}{(hasCount ? $" ({access.Deleted} deleted)" : "")}";
    }

    private IEnumerable<string> Notes()
    {
        if (_responses.Any(each => each.Response.More) || _responses.Sum(each => each.Response.Records.Count) > Records.Length)
        {
            yield return "Older calls match as well; raise --limit, or select with --kind, to see them.";
        }

        foreach (string note in Cells.NotesOnMissing(members))
        {
            yield return note;
        }

        if (_responses.Any(each => each.Response.IsOwnOnly))
        {
            yield return Cells.OwnOnlyNote;
        }

        foreach ((string member, CallListResponse response) in _responses.Where(each => each.Response.Horizons.Count > 0))
        {
            yield return $"{Cells.Name(member)} has discarded older records: "
                + $"{string.Join(", ", response.Horizons.Select(each => $"{NameOf(each.Kind)} until {TimeOf(each.TimeUnixMs)}"))}.";
        }

        IEnumerable<string> starts = _responses.Select(each => $"{Cells.Name(each.Member)} {TimeOf(each.Response.StartedUnixMs)}");
        yield return $"Records begin when a member starts ({string.Join(", ", starts)}). `etcd --audit-log` keeps them longer.";
    }
}
