using System.Globalization;

namespace Quorate.Server.Peers;

/// <summary>Describes one request of a <see cref="PreCopy"/>. It travels in a header, as four hexadecimal numbers.</summary>
/// <param name="Copy">The random id of the copy.</param>
/// <param name="Number">Increases with each request. Request 0 creates the receiver's file.</param>
/// <param name="Done">The number of bytes that the receiver has confirmed so far.</param>
/// <param name="Total">The expected number of bytes. In the last request it is the size of the database.</param>
internal sealed record SnapshotPreCopyHeader(long Copy, long Number, long Done, long Total)
{
    public const string Header = "X-Quorate-Part";

    /// <exception cref="FormatException">The text is not such a header.</exception>
    public static SnapshotPreCopyHeader Parse(string text) =>
        Array.ConvertAll(text.Split(' ', 5), word => long.TryParse(word, NumberStyles.HexNumber, null, out long one) ? one : -1)
            is [>= 0 and var copy, >= 0 and var number, >= 0 and var done, >= 0 and var total]
            ? new SnapshotPreCopyHeader(copy, number, done, total) : throw new FormatException($"{Header} is malformed");

    public override string ToString() => $"{Copy:x} {Number:x} {Done:x} {Total:x}";
}
