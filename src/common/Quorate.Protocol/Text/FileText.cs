using System.Text;

namespace Quorate.Protocol.Text;

/// <summary>Reads bytes that an editor may have saved: as UTF-8, unless a byte order mark names another encoding.</summary>
internal static class FileText
{
    /// <summary>It has a mark, or a <see cref="StreamReader"/> that meets one would change to the lenient encoding.</summary>
    public static readonly Encoding StrictUtf8 =
        new UTF8Encoding(encoderShouldEmitUTF8Identifier: true, throwOnInvalidBytes: true);

    /// <param name="utf8">Null replaces invalid bytes; <see cref="StrictUtf8"/> throws for them.</param>
    public static string Decode(ReadOnlySpan<byte> bytes, Encoding? utf8 = null)
    {
        using var reader = new StreamReader(new MemoryStream(bytes.ToArray()), utf8 ?? Encoding.UTF8, true, bufferSize: 256);
        return reader.ReadToEnd();
    }
}
