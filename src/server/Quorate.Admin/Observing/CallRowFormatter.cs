using System.Globalization;
using Quorate.Protocol.Observing;
using Action = Quorate.Protocol.Observing.KeyAccess.Types.Action;
using Kind = Quorate.Protocol.Observing.CallRecord.Types.Kind;

namespace Quorate.Admin.Observing;

/// <summary>Describes a recorded call as a row of a table. Keys and names are escaped.</summary>
internal static class CallRowFormatter
{
    private const int ShownKeys = 3;

    public static string NameOf(Kind kind) => kind.ToString().ToLowerInvariant();

    public static string TimeOf(long unixMilliseconds, string format = "yyyy-MM-dd'T'HH:mm:ss'Z'") =>
        DateTimeOffset.FromUnixTimeMilliseconds(unixMilliseconds).ToString(format, CultureInfo.InvariantCulture);

    public static string NameOf(Action action) => action.ToString().ToLowerInvariant();

    public static string[] Titles(bool withPhases)
    {
        string[] figures = withPhases ? ["Took", "Queue", "Commit", "Apply"] : ["Revision"];
        return ["Time", "Member", "User", "Address", "Method", .. figures, "Outcome", "Details"];
    }

    public static string[] CellsOf(string member, CallRecord call, bool withPhases, bool isHex)
    {
        string revision = call.Revision == 0 ? CallReportText.None : call.Revision.ToString(CultureInfo.InvariantCulture);
        string[] figures = withPhases ? [CallReportText.Duration(call.DurationUs), .. PhasesOf(call)] : [revision];
        return [TimeOf(call.TimeUnixMs), CallReportText.Name(member), CallReportText.Name(call.User),
            CallReportText.Name(call.Address),
            CallReportText.Name(call.Method), .. figures, CallReportText.Name(call.Outcome), DetailsOf(call, isHex)];
    }

    private static bool IsUncertain(CallRecord call) =>
        call is { Outcome: not "OK", Revision: 0 } && call.Kinds.Any(kind => kind is Kind.Write or Kind.Delete or Kind.Admin);

    private static string[] PhasesOf(CallRecord call) => call is { QueueUs: 0, CommitUs: 0, ApplyUs: 0 }
        ? [CallReportText.None, CallReportText.None, CallReportText.None]
        : [CallReportText.Duration(call.QueueUs), CallReportText.Duration(call.CommitUs), CallReportText.Duration(call.ApplyUs)];

    private static string DetailsOf(CallRecord call, bool isHex)
    {
        long more = call.OmittedKeys + Math.Max(0, call.Keys.Count - ShownKeys);
        string[] parts =
        [
            .. call.Keys.OrderByDescending(access => access.Action).Take(ShownKeys).Select(access => TextOf(call, access, isHex)),
            more > 0 ? $"{more} more" : "", CallReportText.Text(call.Subject), CallReportText.Text(call.Error),
            IsUncertain(call) ? "may have taken effect" : "",
            call.Repeats > 0 ? $"the last of {call.Repeats + 1} such calls" : "",
        ];
        return string.Join("; ", parts.Where(part => part.Length > 0));
    }

    private static string TextOf(CallRecord call, KeyAccess access, bool isHex)
    {
        ReadOnlySpan<byte> key = access.Key.Span, end = access.RangeEnd.Span;
        string first = CallReportText.Key(key, isHex);
        string range = end switch
        {
            [] => first,
            [0] => key is [] or [0] ? "all keys" : $"from {first}",
            [.. var stem, var last] when key.Length == end.Length && key.StartsWith(stem) && key[^1] + 1 == last =>
                $"prefix {first}",
            _ => $"from {first} to {CallReportText.Key(end, isHex)}",
        };
        bool hasCount = access.Action == Action.Delete && call.Revision != 0 && (!end.IsEmpty || access.Deleted == 0);
        return $"{NameOf(access.Action)} {range}{(hasCount ? $" ({access.Deleted} deleted)" : "")}";
    }
}
