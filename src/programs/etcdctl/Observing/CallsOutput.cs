using Quorate.Admin.Observing;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol.Observing;

namespace Quorate.Etcdctl.Observing;

/// <summary>Prints the result of "calls".</summary>
internal sealed class CallsOutput(CallsReport report, Printer printer)
{
    public void Print()
    {
        bool hasNotes = false;
        string[] notes = [.. report.Causes, .. report.Notes()];
        printer.Print(null,
            () => printer.Write(report.Records.Length == 0 ? "No recorded call matches.\n" : ToTable().ToColumns()),
            json => json.Object(() =>
            {
                json.Name("calls").Array(report.Records, each => json.Object(() => WriteJson(json, each.Member, each.Call)));
                json.Name("notes").Array(notes, json.Text);
                hasNotes = true;
            }), table: ToTable);
        if (!hasNotes)
        {
            printer.Line($"\n{string.Join('\n', notes)}");
        }
    }

    private static void WriteJson(JsonWriter json, string member, CallRecord call)
    {
        json.Name("time").Text(CallRowFormatter.TimeOf(call.TimeUnixMs, "yyyy-MM-dd'T'HH:mm:ss.fff'Z'"));
        json.Name("member").Text(member);
        json.Name("user").Text(call.User);
        json.Name("address").Text(call.Address);
        json.Name("method").Text(call.Method);
        json.Name("kinds").Array(call.Kinds, kind => json.Text(CallRowFormatter.NameOf(kind)));
        json.Name("keys").Array(call.Keys, access => json.Object(() =>
        {
            json.Name("action").Text(CallRowFormatter.NameOf(access.Action));
            json.Bytes("key", access.Key);
            json.Bytes("range_end", access.RangeEnd);
            json.Number("deleted", access.Deleted);
            json.Truth("is_truncated", access.IsTruncated);
        }));
        json.Number("omitted_keys", call.OmittedKeys);
        json.Number("repeats", call.Repeats);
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
        var table = new Table(CallRowFormatter.Titles(report.IsAboutSlowCalls));
        foreach ((string member, CallRecord call) in report.Records)
        {
            table.Add(CallRowFormatter.CellsOf(member, call, report.IsAboutSlowCalls, printer.IsHex));
        }

        return table;
    }
}
