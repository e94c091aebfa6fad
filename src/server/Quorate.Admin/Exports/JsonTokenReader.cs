using System.Buffers;
using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using Google.Protobuf;

namespace Quorate.Admin.Exports;

/// <summary>
/// Reads JSON of any size token by token, as editors and shells save it: in UTF-8 or what its byte order mark says, with comments
/// and trailing commas. Bad input causes an <see cref="InvalidDataException"/> whose message begins with the line number.
/// </summary>
internal sealed class JsonTokenReader : IDisposable
{
    /// <summary>
    /// The maximum size of one string in the input, in bytes of UTF-8 before its escapes are decoded. It bounds the buffer. It is
    /// far above etcd's default limit for a request, because operators raise that limit, and because base64 and escapes make a
    /// value longer.
    /// </summary>
    public const int MaxTokenBytes = 256 << 20;

    /// <summary>A buffer of this size grows only after the end of its token has been found.</summary>
    private const int LargeBufferBytes = 1 << 20;

    private const int MaxTextBytes = 200;
    private const int MaxMessageBytes = 8 << 10;
    private const string BadText = "the text is not valid Unicode: save the file as UTF-8, and write binary data in base64";

    private readonly Stream _input;
    private readonly int _maxTokenBytes;
    private readonly Func<Stream> _createScratch;
    private readonly Stream? _transcoded;
    private JsonReaderState _state = new(new() { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip });
    private byte[] _buffer = new byte[1 << 16];
    private int _start;
    private int _end;
    private bool _isAtEnd;
    private bool _hasBegun;
    private bool _needsComma;

    /// <param name="input">The stream to read, which disposing the reader leaves open.</param>
    /// <param name="createScratch">Creates a temporary file for the rest of a long string.</param>
    public JsonTokenReader(Stream input, int maxTokenBytes, Func<Stream> createScratch)
    {
        (_input, _maxTokenBytes, _createScratch) = (input, maxTokenBytes, createScratch);
        _end = input.ReadAtLeast(_buffer.AsSpan(0, 4), 4, throwOnEndOfStream: false);

        // Only the byte order mark goes through a StreamReader. For the rest, it would replace invalid UTF-16 silently, and
        // report invalid UTF-8 many lines too early.
        using var start = new StreamReader(new MemoryStream(_buffer, 0, _end), Encoding.Latin1);
        string first = start.ReadToEnd();
        if (start.CurrentEncoding is UnicodeEncoding or UTF32Encoding)
        {
            var strict = Encoding.GetEncoding(start.CurrentEncoding.CodePage, EncoderFallback.ExceptionFallback,
                DecoderFallback.ExceptionFallback);
            _transcoded = Encoding.CreateTranscodingStream(input, strict, Encoding.UTF8, leaveOpen: true);
            _end = Encoding.UTF8.GetBytes(first, _buffer);
        }
        else
        {
            _start = start.CurrentEncoding.Preamble.Length;
        }
    }

    /// <summary>Says which files the command reads, for the message about invalid JSON.</summary>
    public required string Expected { get; init; }

    public int Line { get; private set; } = 1;

    /// <summary>The current name, string or number in UTF-8, without escapes. Later tokens do not overwrite it.</summary>
    public ReadOnlyMemory<byte> Bytes { get; private set; }

    /// <summary>The beginning of <see cref="Bytes"/>: enough for any field name or number, and short enough to quote.</summary>
    public string Text => Encoding.UTF8.GetString(Bytes.Span[..Math.Min(Bytes.Length, MaxTextBytes)]);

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
            throw Invalid($"invalid JSON at byte {error.BytePositionInLine + 1} of the line: "
                + $"{JsonMistake.Describe(_buffer.AsSpan(_start.._end), _hasBegun, _needsComma)}; {Expected}");
        }
        catch (InvalidOperationException)
        {
            throw Invalid(BadText);
        }
    }

    /// <summary>
    /// Skips the next line that is not blank, if it is not JSON but a message of etcdctl, such as a warning or the export's
    /// summary. Such lines end up in a file that was saved through a terminal. The line is overwritten with spaces, so that later
    /// errors still have the right line numbers.
    /// </summary>
    /// <param name="isMessage">Gets the line without the white space around it.</param>
    /// <returns>The line; null if it was not skipped.</returns>
    public string? SkipMessage(Func<string, bool> isMessage)
    {
        if (!_isAtEnd && _end - _start < MaxMessageBytes)
        {
            Fill();
        }

        Span<byte> rest = _buffer.AsSpan(_start.._end).TrimStart(" \t\r\n"u8);
        Span<byte> line = rest.IndexOf((byte)'\n') is >= 0 and int end ? rest[..end] : rest;
        if (line.Length > MaxMessageBytes)
        {
            return null;
        }

        // Before its first message to a terminal, .NET sends these escape sequences to set the mode of the keypad. They are
        // removed so that the message is recognized in output that was saved from a terminal.
        string text = Encoding.UTF8.GetString(line).Replace("\e[?1h", "", StringComparison.Ordinal)
            .Replace("\e=", "", StringComparison.Ordinal).Trim();
        if (!isMessage(text))
        {
            return null;
        }

        line.Fill((byte)' ');
        return text;
    }

    /// <summary>Advances to a token that must exist.</summary>
    public JsonTokenType Next() => Read() is not JsonTokenType.None and var token ? token
        : throw Invalid("the file is empty or ends too early");

    /// <summary>Reads the value of a field, which must be a string.</summary>
    public ByteString ReadBytes(string name, bool isBase64)
    {
        if (Next() != JsonTokenType.String)
        {
            throw Invalid($"\"{name}\" must be a string in double quotes");
        }

        if (!isBase64)
        {
            return UnsafeByteOperations.UnsafeWrap(Bytes);
        }

        byte[] bytes = new byte[Base64.GetMaxDecodedFromUtf8Length(Bytes.Length)];
        return Base64.DecodeFromUtf8(Bytes.Span, bytes, out _, out int length) == OperationStatus.Done
            ? UnsafeByteOperations.UnsafeWrap(bytes.AsMemory(0, length))
            : throw Invalid($"\"{name}\" is not valid base64");
    }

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

    private JsonTokenType ReadBuffered()
    {
        // isFinalBlock is false even at the end of the input, or the reader would report a truncated file as a syntax error. This
        // way it just returns no token, and Next reports that the file ends too early.
        var reader = new Utf8JsonReader(_buffer.AsSpan(_start.._end), isFinalBlock: false, _state);
        JsonTokenType token = reader.Read() ? reader.TokenType : JsonTokenType.None;
        Line += _buffer.AsSpan(_start, (int)reader.BytesConsumed).Count((byte)'\n');
        _start += (int)reader.BytesConsumed;
        _state = reader.CurrentState;
        if (token != JsonTokenType.None)
        {
            _hasBegun = true;
            _needsComma = reader.CurrentDepth > 0
                && token is not (JsonTokenType.StartObject or JsonTokenType.StartArray or JsonTokenType.PropertyName);
        }

        Bytes = token == JsonTokenType.Number ? reader.ValueSpan.ToArray() : default;
        if (token is JsonTokenType.PropertyName or JsonTokenType.String)
        {
            byte[] bytes = new byte[reader.ValueSpan.Length];
            Bytes = bytes.AsMemory(0, reader.CopyString(bytes));
        }

        return token;
    }

    private void Fill()
    {
        _buffer.AsSpan(_start.._end).CopyTo(_buffer);
        (_start, _end) = (0, _end - _start);
        if (_end == _buffer.Length)
        {
            Grow();
        }

        _end += ReadInput(_buffer.AsSpan(_end));
        _isAtEnd = _end < _buffer.Length;
    }

    private int ReadInput(Span<byte> target)
    {
        try
        {
            return (_transcoded ?? _input).ReadAtLeast(target, target.Length, throwOnEndOfStream: false);
        }
        catch (DecoderFallbackException)
        {
            throw Invalid(BadText);
        }
    }

    /// <summary>Enlarges the buffer, which one incomplete token fills.</summary>
    private void Grow()
    {
        // The buffer may begin with the comma and the line break before the token. If this method fails, the error must name
        // the line of the token itself.
        int breaks = _buffer.AsSpan().Count((byte)'\n');
        Line += breaks;
        if (_end < LargeBufferBytes)
        {
            Array.Resize(ref _buffer, 2 * _end);
        }
        else
        {
            using Stream rest = _createScratch();
            CopyRestOfString(rest);
            int length = _end + (int)rest.Length;
            Array.Resize(ref _buffer, Math.Max(length, Math.Min(2 * _end, _maxTokenBytes)));
            rest.Position = 0;
            rest.ReadExactly(_buffer.AsSpan(_end..length));
            _end = length;
        }

        Line -= breaks;
    }

    /// <summary>
    /// Copies blocks of the input to a file until one has a quote that is not escaped, or the input ends. A string that is too
    /// long is thus refused without holding it in memory.
    /// </summary>
    private void CopyRestOfString(Stream file)
    {
        byte[] block = new byte[1 << 16];
        bool isEscaped = int.IsOddInteger(_end - _buffer.AsSpan().TrimEnd((byte)'\\').Length);
        for (bool hasEnded = false; !hasEnded;)
        {
            if (_end + file.Position >= _maxTokenBytes)
            {
                throw Invalid($"a string is longer than {_maxTokenBytes >> 20} MiB, which is the limit of an import");
            }

            Span<byte> read = block.AsSpan(0, ReadInput(block));
            file.Write(read);
            hasEnded = read.Length < block.Length;
            foreach (byte next in read)
            {
                hasEnded |= next == '"' && !isEscaped;
                isEscaped = next == '\\' && !isEscaped;
            }
        }
    }
}
