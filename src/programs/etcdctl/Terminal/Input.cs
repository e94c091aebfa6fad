using System.Runtime.InteropServices;
using System.Text;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.Terminal;

/// <summary>The input of commands: values, transactions, watch requests and passwords.</summary>
internal static class Input
{
    private static readonly Stream s_standard = new BufferedStream(StandardStreams.OpenInput());
    private static readonly Encoding[] s_markedEncodings = [Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode];

    /// <summary>The stream that commands read. It is standard input, unless a test has replaced it.</summary>
    public static Stream Source { get; set; } = s_standard;

    /// <summary>Whether a person types the input.</summary>
    public static bool IsTerminal => ReferenceEquals(Source, s_standard) && !Console.IsInputRedirected;

    /// <summary>
    /// Reads a line without its line break. At the end of the input, returns what is left. Any line may begin with a byte order
    /// mark, because the input may be several files in a row.
    /// </summary>
    /// <param name="isWhole">Whether the line ended with a line break.</param>
    public static string ReadLine(out bool isWhole)
    {
        var line = new List<byte>();
        int next;
        while ((next = Source.ReadByte()) is not (-1 or '\n'))
        {
            line.Add((byte)next);
            ApplyByteOrderMark(line);
        }

        isWhole = next == '\n';
        if (OperatingSystem.IsWindows() && isWhole && line is [.., (byte)'\r'])
        {
            line.RemoveAt(line.Count - 1);
        }

        return GoText.FromBytes([.. line]);
    }

    /// <summary>Reads all remaining bytes.</summary>
    public static byte[] ReadAll()
    {
        using var buffer = new MemoryStream();
        Source.CopyTo(buffer);
        return buffer.ToArray();
    }

    /// <summary>
    /// If the bytes are a byte order mark, drops them, and converts the rest of the input to UTF-8. A <see cref="StreamReader"/>
    /// would read beyond the line, and replace bytes that are not text, which keys and values may have.
    /// </summary>
    private static void ApplyByteOrderMark(List<byte> start)
    {
        foreach (Encoding encoding in s_markedEncodings)
        {
            if (encoding.Preamble.SequenceEqual(CollectionsMarshal.AsSpan(start)))
            {
                start.Clear();
                Source = encoding == Encoding.UTF8 ? Source : Encoding.CreateTranscodingStream(Source, encoding, Encoding.UTF8);
            }
        }
    }
}
