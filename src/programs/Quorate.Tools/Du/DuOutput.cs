using Quorate.CommandLine;
using Quorate.Diagnostics.SpaceUse;
using Quorate.Protocol.SpaceUse;

namespace Quorate.Tools.Du;

/// <summary>Formats the result of "du".</summary>
/// <param name="format">The output format: "simple", "table" or "json".</param>
internal sealed class DuOutput(SpaceResponse response, string format, bool isHex = false)
{
    /// <summary>The estimated space of a lease in the database: a row of about 40 bytes, on pages that are half full.</summary>
    private const int LeaseBytes = 80;

    public override string ToString()
    {
        if (format == "json")
        {
            return DuJson.Of(response);
        }

        string total = response.Total.Name.IsEmpty ? "(all keys)" : NameOf(response.Total);
        string text = Grid("LARGEST PREFIXES", Tree(response.Total, total, 0, new Queue<SpaceRow>(response.Prefixes)));
        if (response.LargestKeys.Count > 0)
        {
            text += "\n" + Grid("LARGEST KEYS", response.LargestKeys.Select(row =>
                Cells(SpaceTotals.Of(row), NameOf(row) + (row.Keys == 0 ? " (deleted)" : ""))));
        }

        return $"{text}\n{string.Join('\n', Notes())}\n";
    }

    private static string Percent(long part, long whole) => $"{Math.Round(100.0 * part / Math.Max(whole, 1))}%";

    /// <summary>
    /// Returns the lines for a prefix and the prefixes inside it, which it takes from the front of <c>following</c> while they
    /// are at the given level. In the simple format, a last line shows the space that those do not account for.
    /// </summary>
    private List<string[]> Tree(SpaceRow parent, string name, int level, Queue<SpaceRow> following)
    {
        var rest = SpaceTotals.Of(parent);
        List<string[]> lines = [Cells(rest, name)];
        string indent = new(' ', 2 * (level + 1));
        while (following.TryPeek(out SpaceRow? child) && child.Level == level)
        {
            lines.AddRange(Tree(following.Dequeue(), indent + NameOf(child), level + 1, following));
            rest -= SpaceTotals.Of(child);
        }

        // The line "(the rest)" belongs to the prefix under which it is indented. A table has no indentation, so the line is left
        // out there.
        return lines.Count > 1 && rest.Bytes > 0 && format == "simple" ? [.. lines, Cells(rest, indent + "(the rest)")] : lines;
    }

    private string[] Cells(SpaceTotals size, string name) =>
    [
        GoText.Size(size.Bytes), Percent(size.Bytes, SpaceTotals.Of(response.Total).Bytes), $"{size.Keys}",
        GoText.Size(size.LiveBytes), response.LiveOnly ? "-" : GoText.Size(size.HistoryBytes), name,
    ];

    private string Grid(string title, IEnumerable<string[]> lines)
    {
        var table = new Table("SIZE", "SHARE", "KEYS", "LIVE", "HISTORY", title);
        foreach (string[] cells in lines)
        {
            table.Add(cells);
        }

        return format == "simple" ? table.ToColumns() : table.ToString();
    }

    private string NameOf(SpaceRow row)
    {
        string cut = row.NameTruncated ? "..." : "";
        return isHex ? string.Concat(row.Name.Select(each => $"\\x{each:x2}")) + cut : GoText.Plain(row.Name.Span);
    }

    private IEnumerable<string> Notes()
    {
        string member = response.Header.MemberId == 0 ? "" : $" of member {response.Header.MemberId:x}";
        long free = Math.Max(0, response.DbSize - response.DbSizeInUse);
        if (response.DbSize > 0)
        {
            yield return $"Database{member} at revision {response.Header.Revision}: {GoText.Size(response.DbSize)}, "
                + $"with {GoText.Size(response.DbSizeInUse)} in use and {GoText.Size(free)} of free space.";
        }

        if (response.Quota > 0)
        {
            yield return $"Quota: {GoText.Size(response.QuotaUsed)} of {GoText.Size(response.Quota)} used "
                + $"({Percent(response.QuotaUsed, response.Quota)}).";
        }

        if (response.Leases > 0)
        {
            yield return $"Leases: {response.Leases}, which take about {GoText.Size(response.Leases * LeaseBytes)}. "
                + "\"etcdctl top --by=holder\" shows who holds them.";
        }

        yield return $"Each revision counts with its key, its value and {SpaceTotals.RevisionOverhead} bytes.";
        yield return response.LiveOnly
            ? "Not covered: overwritten and deleted values, which no endpoint reports. Run \"etcdutl du\" on a snapshot."
            : "HISTORY is overwritten and deleted values. Compaction turns it into free space, and defrag shrinks the file.";
        if (response.Restricted)
        {
            yield return "Not covered: keys that you have no permission to read.";
        }

        if (response.Approximate)
        {
            yield return "The figures are approximate, because the database was compacted during the scan.";
        }
    }
}
