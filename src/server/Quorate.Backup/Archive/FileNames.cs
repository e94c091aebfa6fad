using System.Globalization;
using System.Text.RegularExpressions;

namespace Quorate.Backup.Archive;

/// <summary>
/// Builds and parses the names of a backup's files and directories. Each is a word, followed by any numbers with dashes before
/// them, such as "history-0003".
/// </summary>
internal static partial class FileNames
{
    public const string History = "history";
    public const string Changes = "changes";
    public const string Base = "base";
    public const string Stopped = "stopped";
    public const string Expired = "expired";
    public const string Accepted = "accepted";
    public const string SnapshotSuffix = ".db";
    public const string InfoSuffix = ".info";

    /// <summary>
    /// Reserved for later versions. They add a file such as "format-3" to a series that this version would misread, which makes
    /// this version refuse the backup.
    /// </summary>
    private const string Format = "format";

    /// <summary>
    /// Whether a file seems to come from a later version, and may hold a later state than the files that this version can read.
    /// That is a "format-N" file, or a segment or snapshot with a name of an unknown form and a revision after <c>end</c>. Copies
    /// and checksums of readable files do not count, because their revisions are not later. Nor do the unfinished files of
    /// copying tools.
    /// </summary>
    /// <param name="end">The last revision in the readable files of the same series.</param>
    public static bool IsOfLaterFormat(string name, long end) => Parse(WordAndNumbers().Match(name).Value) switch
    {
        (Format, [_]) => true,
        (Changes, [_, long through, ..]) => through > end,
        (Base, [long revision, ..]) => revision > end,
        _ => false,
    } && Parse(name) is not (Changes, { Length: 2 or 5 }) && BaseSnapshotName.Parse(name) is null
        && !IsUnfinishedCopy(Path.GetExtension(name));

    public static string OfHistory(int number) => $"{History}-{number.ToString("D4", CultureInfo.InvariantCulture)}";

    /// <summary>Returns the number in the name of a series, such as 3 for "history-0003"; 0 for any other text.</summary>
    public static int NumberOfHistory(string name) => Parse(name) is (History, [< int.MaxValue and var number]) ? (int)number : 0;

    public static string Revision(long revision) => revision.ToString("D12", CultureInfo.InvariantCulture);

    public static string Number(int number) => number.ToString("D8", CultureInfo.InvariantCulture);

    /// <summary>Splits a name into its word and its numbers. The word is empty if the name has another form.</summary>
    public static (string Word, long[] Numbers) Parse(string name)
    {
        string[] parts = name.Split('-');
        var numbers = new long[parts.Length - 1];
        for (int index = 0; index < numbers.Length; index++)
        {
            if (!long.TryParse(parts[index + 1], NumberStyles.None, CultureInfo.InvariantCulture, out numbers[index]))
            {
                return ("", []);
            }
        }

        return (parts[0], numbers);
    }

    [GeneratedRegex("^[a-z]+(-[0-9]+)+")]
    private static partial Regex WordAndNumbers();

    /// <summary>
    /// Whether an extension is one that copying tools give to unfinished files. The AWS command line uses eight random
    /// hexadecimal digits.
    /// </summary>
    private static bool IsUnfinishedCopy(string extension) => extension is ".part" or ".partial" or ".filepart" or ".tmp"
        || (extension.Length == 9 && extension.Skip(1).All(char.IsAsciiHexDigit));
}
