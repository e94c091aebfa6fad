using Google.Protobuf;
using Quorate.CommandLine;

namespace Quorate.Admin.Plans;

/// <summary>Formats values for one line of a terminal: quoted, with escapes, and shortened.</summary>
internal static class ValueText
{
    private const int ShownBytes = 60;
    private const int BytesBeforeDifference = 20;

    public static bool IsCut(ByteString? value) => value?.Length > ShownBytes;

    public static string Keys(long count) => count == 1 ? "1 key" : $"{count} keys";

    public static string Of(ByteString value) => From(value, 0);

    /// <summary>
    /// Formats a change as "before -> after", or only one value if both are equal. Long values are cut to a part that includes
    /// their first difference.
    /// </summary>
    public static string OfChange(ByteString before, ByteString after)
    {
        int same = before.Span.CommonPrefixLength(after.Span);
        int start = same < ShownBytes - BytesBeforeDifference ? 0 : same - BytesBeforeDifference;
        return before == after ? Of(before) : $"{From(before, start)} -> {From(after, start)}";
    }

    private static string From(ByteString value, int start)
    {
        if (!IsCut(value))
        {
            return GoText.Quote(value.Span);
        }

        int end = Math.Min(value.Length, start + ShownBytes);
        return $"{(start > 0 ? "..." : "")}{GoText.Quote(value.Span[start..end])}{(end < value.Length ? "..." : "")}"
            + $" ({GoText.Size(value.Length)})";
    }
}
