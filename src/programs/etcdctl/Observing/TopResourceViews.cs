using Quorate.Admin.Observing;

namespace Quorate.Etcdctl.Observing;

/// <summary>
/// The views of "top" that show what callers hold and which calls run right now, and not the load over a period.
/// </summary>
internal static class TopResourceViews
{
    public static TopView OfHolders(TopReport report) => new("What callers hold now:", CallerResourceReport.HolderTitles,
    [
        .. report.Held.Holders.Select(holder => new TopView.Row(CallerResourceReport.CellsOf(holder), json =>
        {
            json.Name("user").Text(holder.User);
            json.Name("host").Text(holder.Host);
            Array.ForEach(CallerResourceReport.Figures, figure => json.Always(figure.Name, figure.Of(holder)));
        })),
    ], [.. report.Notes(window: TimeSpan.Zero), .. report.Held.NotesOnHolders()]);

    public static TopView OfCalls(TopReport report, bool isHex) =>
        new("Running calls, without streams:", CallerResourceReport.CallTitles,
    [
        .. report.Held.Calls.Select(each => new TopView.Row(CallerResourceReport.CellsOf(each.Member, each.Call, isHex), json =>
        {
            json.Always("age_ms", each.Call.AgeMs);
            json.Name("member").Text(each.Member);
            json.Name("user").Text(each.Call.User);
            json.Name("address").Text(each.Call.Address);
            json.Name("method").Text(each.Call.Method);
            json.Bytes("key", each.Call.Key);
        })),
    ], [.. report.Notes(window: TimeSpan.Zero), .. report.Held.NotesOnCalls()]);
}
