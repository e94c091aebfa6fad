using System.Text;
using Quorate.Protocol.Text;

namespace Quorate.CommandLine;

/// <summary>
/// Applies <see cref="InvisibleCharEscaper"/> to all that is written. Disposing of it leaves the wrapped writer open.
/// </summary>
internal sealed class EscapingWriter : TextWriter
{
    /// <summary>
    /// The encoding for the wrapped writer. Messages quote input, whose invalid bytes <see cref="GoText.FromBytes"/> keeps as
    /// lone surrogates. This writes U+FFFD for them, where the default of a <see cref="StreamWriter"/> throws.
    /// </summary>
    public static readonly Encoding Utf8 = new UTF8Encoding(encoderShouldEmitUTF8Identifier: false);

    private static TextWriter? s_rawError;

    private readonly TextWriter _output;

    public EscapingWriter(TextWriter output) => (_output, CoreNewLine) = (output, ['\n']);

    /// <summary>Standard error without escaping, for the control sequences with which a program redraws its progress.</summary>
    public static TextWriter RawError => s_rawError ?? Console.Error;

    public override Encoding Encoding => _output.Encoding;

    /// <summary>Makes <see cref="Console.Error"/> escape its text, and write it as UTF-8.</summary>
    public static void WrapStandardError()
    {
        s_rawError = Synchronized(new StreamWriter(Console.OpenStandardError(), Utf8) { AutoFlush = true });
        Console.SetError(new EscapingWriter(s_rawError));
    }

    public override void Write(string? value) => _output.Write(InvisibleCharEscaper.Lines(value ?? ""));

    public override void Write(char value) => Write(value.ToString());

    public override void Write(char[] buffer, int index, int count) => Write(new string(buffer, index, count));

    public override void Write(ReadOnlySpan<char> buffer) => Write(buffer.ToString());

    /// <summary>Writes the line with its end in one piece, so that the output of another process cannot come between.</summary>
    public override void WriteLine(string? value) => Write(value + "\n");

    public override void Flush() => _output.Flush();
}
