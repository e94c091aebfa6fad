using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.CommandLine;

namespace Quorate.Admin.Exports;

/// <summary>Finds the values of --prefix and --dest-prefix with which "import" or "make-mirror" would hit other keys.</summary>
internal static class PrefixGuards
{
    /// <summary>Says why one prefix should not replace the other; null if it may.</summary>
    public static string? FindReplacementMistake(ByteString source, ByteString destination, OptionNames names) =>
        (EndsWithSlash(source) && EndsWithName(destination)) || (EndsWithSlash(destination) && EndsWithName(source))
            ? $"only one of {GoText.Quote(source.Span)} and {GoText.Quote(destination.Span)} ends with a slash: "
                + $"correct {names.Prefix} or {names.Destination}"
            : null;

    /// <summary>Says why --delete should not work on a prefix; null if it may.</summary>
    /// <param name="isFolder">
    /// Whether every key that is to stay either equals the prefix or continues with a slash after it, so that the user probably
    /// means a folder.
    /// </param>
    /// <param name="mayDeleteAll">Whether --all-keys was given.</param>
    public static string? FindDeletionMistake(ByteString destination, bool isFolder, bool mayDeleteAll, OptionNames names)
    {
        if (destination.IsEmpty && !mayDeleteAll)
        {
            return $"without a prefix, {names.Delete} affects all keys in the cluster: give {names.Prefix}"
                + (names == OptionNames.Flags ? " or --all-keys" : "");
        }

        return isFolder && EndsWithName(destination)
            ? $"{names.Delete} would also reach longer names that begin with {GoText.Quote(destination.Span)}: "
                + $"end {names.Prefix}, and any {names.Destination}, with a slash"
            : null;
    }

    private static bool EndsWithSlash(ByteString prefix) => prefix.Span.EndsWith("/"u8);

    /// <summary>
    /// Whether a prefix ends with a letter or a digit. For a folder, that is usually a mistake: replacing /staging/ with /prod
    /// turns /staging/db into /proddb, and --delete would also delete keys under /production/.
    /// </summary>
    private static bool EndsWithName(ByteString prefix) => prefix.Span is [.., var last] && char.IsAsciiLetterOrDigit((char)last);
}
