using Google.Protobuf;
using Quorate.CommandLine;

namespace Quorate.Tools.Undo;

/// <summary>Values in one line of a terminal: quoted, with escapes, and shortened.</summary>
internal static class ValueText
{
    private const int ShownBytes = 60;
    private const int BytesBeforeDifference = 20;

    public static string Of(ByteString value) => From(value, 0);

    /// <summary>Shows two values at the first place where they differ.</summary>
    public static string OfChange(ByteString before, ByteString after)
    {
        int same = before.Span.CommonPrefixLength(after.Span);
        int start = same < ShownBytes - BytesBeforeDifference ? 0 : same - BytesBeforeDifference;
        return before == after ? Of(before) : $"{From(before, start)} -> {From(after, start)}";
    }

    private static string From(ByteString value, int start)
    {
        if (value.Length <= ShownBytes)
        {
            return GoText.Quote(value.Span);
        }

        int end = Math.Min(value.Length, start + ShownBytes);
        return $"{(start > 0 ? "..." : "")}{GoText.Quote(value.Span[start..end])}{(end < value.Length ? "..." : "")}"
            + $" ({GoText.Size(value.Length)})";
    }
}
