using System.Text;
using System.Text.Json;

namespace Quorate.Admin.Exports;

/// <summary>
/// Reads JSON of any size token by token, as editors and shells save it: in UTF-8, UTF-16 or UTF-32, with comments and trailing
/// commas. Bad input causes an <see cref="InvalidDataException"/> that begins with the line.
/// </summary>
internal sealed class JsonTokens : IDisposable
{
    private const int MaxTokenBytes = 256 << 20;
    private const string BadText = "the text is not valid Unicode: save the file as UTF-8, and write binary data in base64";

    private readonly Stream _input;
    private readonly Stream? _transcoded;
    private JsonReaderState _state = new(new() { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip });
    private byte[] _buffer = new byte[1 << 16];
    private int _start;
    private int _end;
    private bool _isAtEnd;

    /// <param name="input">Is left open.</param>
    public JsonTokens(Stream input)
    {
        _input = input;
        _end = input.ReadAtLeast(_buffer.AsSpan(0, 4), 4, throwOnEndOfStream: false);
        if (DetectWideEncoding(_buffer.AsSpan(0, _end)) is { } encoding)
        {
            _transcoded = Encoding.CreateTranscodingStream(input, encoding, Encoding.UTF8, leaveOpen: true);
            _end = Encoding.UTF8.GetBytes(encoding.GetString(_buffer, 0, _end), _buffer);
        }

        _start = _buffer.AsSpan(0, _end).StartsWith(Encoding.UTF8.Preamble) ? Encoding.UTF8.Preamble.Length : 0;
    }

    public int Line { get; private set; } = 1;

    /// <summary>The current name, string or number.</summary>
    public string Text { get; private set; } = "";

    /// <summary>Advances to the next token. Returns <see cref="JsonTokenType.None"/> at the end of the input.</summary>
    public JsonTokenType Read()
    {
        try
        {
            JsonTokenType token;
            while ((token = ReadBuffered()) == JsonTokenType.None && !_isAtEnd)
            {
                Fill();
            }

            return token;
        }
        catch (JsonException error)
        {
            Line = (int)(error.LineNumber ?? 0) + 1;
            throw Invalid($"invalid JSON at byte {error.BytePositionInLine + 1} of the line; import reads the output of "
                + "`etcdctl export` or `etcdctl get -w json`");
        }
        catch (Exception error) when (error is InvalidOperationException or DecoderFallbackException)
        {
            throw Invalid(BadText);
        }
    }

    /// <summary>Advances to a token that must exist.</summary>
    public JsonTokenType Next() => Read() is not JsonTokenType.None and var token ? token
        : throw Invalid("the file is empty or ends too early");

    public void SkipValue()
    {
        int depth = 0;
        do
        {
            depth += Next() switch
            {
                JsonTokenType.StartObject or JsonTokenType.StartArray => 1,
                JsonTokenType.EndObject or JsonTokenType.EndArray => -1,
                _ => 0,
            };
        }
        while (depth > 0);
    }

    public InvalidDataException Invalid(string problem) => new($"line {Line}: {problem}");

    public void Dispose() => _transcoded?.Dispose();

    /// <summary>JSON begins with ASCII, so zero bytes tell the encoding even without a byte order mark.</summary>
    private static Encoding? DetectWideEncoding(ReadOnlySpan<byte> start) => start switch
    {
        [0xff, 0xfe, 0, 0] => new UTF32Encoding(bigEndian: false, byteOrderMark: false, throwOnInvalidCharacters: true),
        [0, 0, 0xfe, 0xff] => new UTF32Encoding(bigEndian: true, byteOrderMark: false, throwOnInvalidCharacters: true),
        [0xff, 0xfe, _, 0] or [_, 0, _, 0] => new UnicodeEncoding(bigEndian: false, false, throwOnInvalidBytes: true),
        [0xfe, 0xff, 0, _] or [0, _, 0, _] => new UnicodeEncoding(bigEndian: true, false, throwOnInvalidBytes: true),
        _ => null,
    };

    private JsonTokenType ReadBuffered()
    {
        // No block counts as final, so that a truncated file is told apart from a syntax error.
        var reader = new Utf8JsonReader(_buffer.AsSpan(_start.._end), isFinalBlock: false, _state);
        JsonTokenType token = reader.Read() ? reader.TokenType : JsonTokenType.None;
        Line += _buffer.AsSpan(_start, (int)reader.BytesConsumed).Count((byte)'\n');
        _start += (int)reader.BytesConsumed;
        _state = reader.CurrentState;
        Text = token switch
        {
            JsonTokenType.PropertyName or JsonTokenType.String => reader.GetString()!,
            JsonTokenType.Number => Encoding.UTF8.GetString(reader.ValueSpan),
            _ => "",
        };
        return token;
    }

    private void Fill()
    {
        _buffer.AsSpan(_start.._end).CopyTo(_buffer);
        (_start, _end) = (0, _end - _start);
        if (_end == _buffer.Length)
        {
            Array.Resize(ref _buffer, _end < MaxTokenBytes ? 2 * _end : throw Invalid("a string is longer than 256 MiB"));
        }

        _end += (_transcoded ?? _input).ReadAtLeast(_buffer.AsSpan(_end), _buffer.Length - _end, throwOnEndOfStream: false);
        _isAtEnd = _end < _buffer.Length;
    }
}
