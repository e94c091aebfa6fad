using System.Globalization;

namespace Quorate.Admin.Exports;

/// <summary>
/// The line that "export" prints to standard error when it has finished. It follows the JSON in a file for which both output
/// streams were saved together, so "import" must recognize it. Such files exist, and the wording must therefore not change.
/// </summary>
/// <param name="Count">The number of exported keys.</param>
/// <param name="Leased">The number of those keys that have a lease.</param>
internal sealed record ExportSummary(long Count, long Revision, long Leased)
{
    /// <summary>
    /// Parses a summary line. Returns null unless <see cref="ToString"/> of the result gives exactly that line.
    /// </summary>
    public static ExportSummary? Parse(string line)
    {
        ExportSummary? summary = line.Split(' ') switch
        {
            [_, var count, _, _, _, var revision] => new(Number(count), Number(revision), 0),
            [_, var count, _, _, _, var revision, .., var leased, _, _, _, _] =>
                new(Number(count), Number(revision), Number(leased)),
            _ => null,
        };
        return summary?.ToString() == line ? summary : null;

        static long Number(string word) => long.TryParse(word.TrimEnd('.'), NumberStyles.None, null, out long value) ? value : 0;
    }

    public override string ToString() => $"Exported {Keys(Count)} at revision {Revision}."
        + (Leased == 0 ? "" : $" By default, an import skips the {Keys(Leased)} with a lease.");

    private static string Keys(long count) => count == 1 ? "1 key" : $"{count} keys";
}
