using System.Text.Json;
using Quorate.Admin.Plans;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;

namespace Quorate.Tools.Plans;

/// <summary>Prints changes in the order of their revisions, one on each line.</summary>
/// <param name="showsAll">Whether the text output lists every change of a large revision. The JSON output always does.</param>
/// <param name="hasMarks">Whether the times are those of <see cref="RevisionTimes"/>, and not those of a backup.</param>
internal sealed class ChangesOutput(CommandStreams terminal, bool isJson, bool showsAll, bool hasMarks)
{
    public const int KeysOfRevision = 10;

    private readonly long[] _counts = new long[3];
    private string _start = "";
    private string? _history;
    private bool _hasShownTime;

    /// <summary>The revision of the last change that was added; 0 before the first one.</summary>
    public long Revision { get; private set; }

    private long Count => _counts[0] + _counts[1] + _counts[2];

    /// <summary>
    /// Announces that the next changes come from another history of a backup. A backup begins a new history when its cluster is
    /// restored or replaced, so the same revision numbers may occur again.
    /// </summary>
    public void BeginHistory(string name)
    {
        EndRevision();
        _history = name;
    }

    public void Add(Event change, DateTimeOffset? time)
    {
        KeyValue pair = change.Kv;
        if (pair.ModRevision != Revision || Count == 0)
        {
            EndRevision();
            Revision = pair.ModRevision;
            _start = time is { } known ? $"{Revision}  {TextOf(known)}" : $"{Revision}";
            _hasShownTime |= time is not null && !isJson;
        }

        (int kind, string action) = change switch
        {
            { Type: Event.Types.EventType.Delete } => (2, "delete"),
            { Kv.Version: 1 } => (0, "create"),
            _ => (1, "update"),
        };
        _counts[kind]++;
        if (isJson)
        {
            JsonLine.Write(terminal.Output, json => Write(json, action, pair, time));
        }
        else if (showsAll || Count <= KeysOfRevision)
        {
            terminal.Output.WriteLine($"{_start}  {action}  {GoText.Quote(pair.Key.Span)}"
                + (action == "delete" ? "" : $"  {ValueText.Of(pair.Value)}")
                + (pair.Lease == 0 ? "" : $"  lease {GoText.LeaseId(pair.Lease)}"));
        }
    }

    /// <summary>
    /// Ends the output for a revision. If some of its changes were left out, prints how many, and how many keys the revision has
    /// created, updated and deleted.
    /// </summary>
    public void EndRevision()
    {
        if (!isJson && !showsAll && Count > KeysOfRevision)
        {
            terminal.Output.WriteLine($"{_start}  and {Count - KeysOfRevision} more; in all {_counts[0]} created, "
                + $"{_counts[1]} updated, {_counts[2]} deleted");
        }

        Array.Clear(_counts);
    }

    public void Note(string text)
    {
        terminal.Output.Flush();
        terminal.Error.WriteLine(text);
    }

    /// <summary>Says what the printed times mean, because people choose the point of a restore by them.</summary>
    public void ExplainTimes()
    {
        if (_hasShownTime)
        {
            Note((hasMarks ? "Times are approximate." : "Times are when the backup received the changes.")
                + " To undo or restore, give --revision with the revision before the change.");
        }
    }

    private string TextOf(DateTimeOffset time)
    {
        if (!hasMarks)
        {
            return TimeText.Text(time);
        }

        (DateTimeOffset earliest, DateTimeOffset latest) = RevisionTimes.PeriodOf(time);
        return $"{TimeText.Text(earliest)}..{TimeText.Text(latest).Split('T')[1]}";
    }

    private void Write(Utf8JsonWriter json, string action, KeyValue pair, DateTimeOffset? time)
    {
        if (_history is not null)
        {
            json.WriteString("history", _history);
        }

        json.WriteNumber("revision", pair.ModRevision);
        json.WriteString("time", time is { } known ? TimeText.Text(known) : null);
        if (hasMarks && time is { } mark)
        {
            (DateTimeOffset earliest, DateTimeOffset latest) = RevisionTimes.PeriodOf(mark);
            json.WriteString("earliest", TimeText.Text(earliest));
            json.WriteString("latest", TimeText.Text(latest));
        }

        json.WriteString("action", action);
        json.WriteBase64String("key", pair.Key.Span);
        if (action != "delete")
        {
            json.WriteBase64String("value", pair.Value.Span);
            json.WriteString("lease", pair.Lease == 0 ? null : GoText.LeaseId(pair.Lease));
        }
    }
}
