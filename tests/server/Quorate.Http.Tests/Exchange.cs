using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using Quorate.Http.Http2;

namespace Quorate.Http.Tests;

/// <summary>
/// Runs a script of frames against a server, one line at a time. A line with "&gt;" sends a frame, and a line with "&lt;" names
/// the frame that must arrive next. SETTINGS and WINDOW_UPDATE frames of the server are skipped unless a line expects them.
/// <code>
/// &gt; HEADERS@1 +END_STREAM GET /hello te=trailers     more fields follow the path; +PART omits END_HEADERS
/// &gt; HEADERS@1 :method=GET x-a=b                      exactly these fields
/// &gt; DATA@1 "text"   &gt; DATA@1 zeros(20000)            &gt; PING x0102030405060708
/// &gt; SETTINGS 4=100   &gt; WINDOW_UPDATE@1 100           &gt; RST_STREAM@1 CANCEL
/// &lt; HEADERS@1 :status=200 !date                      must have :status=200 and no date
/// &lt; DATA@1 "text"          &lt; RST_STREAM@1 CANCEL   &lt; GOAWAY PROTOCOL
/// &lt; alive                                             the server must answer a ping
/// &lt; end                                               the server must close the connection
/// </code>
/// </summary>
internal sealed class Exchange(TestConnection connection)
{
    private static readonly Dictionary<string, FrameType> s_types = new()
    {
        ["DATA"] = FrameType.Data,
        ["HEADERS"] = FrameType.Headers,
        ["PRIORITY"] = FrameType.Priority,
        ["RST_STREAM"] = FrameType.Reset,
        ["SETTINGS"] = FrameType.Settings,
        ["PUSH_PROMISE"] = FrameType.PushPromise,
        ["PING"] = FrameType.Ping,
        ["GOAWAY"] = FrameType.GoAway,
        ["WINDOW_UPDATE"] = FrameType.WindowUpdate,
        ["CONTINUATION"] = FrameType.Continuation,
        ["UNKNOWN"] = (FrameType)0x16,
    };

    private readonly HpackDecoder _decoder = new();
    private bool _hasBegun;

    public async Task PlayAsync(string line)
    {
        string[] words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (!_hasBegun && words[1] != "RAW")
        {
            _hasBegun = true;
            await connection.SendAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray());
            if (!line.StartsWith("> SETTINGS", StringComparison.Ordinal) && words[1] != "FIRST")
            {
                await connection.SendAsync(Frame(FrameType.Settings, 0, 0, []));
            }
        }

        if (words[1] == "FIRST")
        {
            words = [words[0], .. words[2..]];
        }

        switch (words[0])
        {
            case ">":
                await SendAsync(words);
                break;
            case "<":
                await ExpectAsync(line, words);
                break;
            default:
                throw new FormatException(line);
        }
    }

    private async Task SendAsync(string[] words)
    {
        if (words[1] == "RAW")
        {
            _hasBegun = true;
            await connection.SendAsync(Encoding.ASCII.GetBytes(string.Join(' ', words[2..])
                .Replace("\\r\\n", "\r\n", StringComparison.Ordinal)));
            return;
        }

        (FrameType type, uint stream) = Head(words[1]);
        byte flags = type is FrameType.Headers or FrameType.Continuation ? (byte)FrameFlags.EndHeaders : (byte)0;
        List<string> rest = [];
        foreach (string word in words[2..])
        {
            switch (word)
            {
                case "+END_STREAM" or "+ACK": flags |= 1; break;
                case "+PADDED": flags |= (byte)FrameFlags.Padded; break;
                case "+PRIORITY": flags |= (byte)FrameFlags.Priority; break;
                case "+PART": flags &= unchecked((byte)~FrameFlags.EndHeaders); break;
                case "+ALL": flags = 0xff & ~((byte)FrameFlags.Padded | (byte)FrameFlags.Priority); break;
                default: rest.Add(word); break;
            }
        }

        await connection.SendAsync(Frame(type, flags, stream, Payload(type, rest)));
    }

    private async Task ExpectAsync(string line, string[] words)
    {
        if (words[1] == "alive")
        {
            byte[] payload = Guid.NewGuid().ToByteArray()[..8];
            await connection.SendAsync(Frame(FrameType.Ping, 0, 0, payload));
            (FrameType Type, byte Flags, uint, byte[] Payload) answer = await NextAsync(line, FrameType.Ping);
            Assert.True(answer is { Type: FrameType.Ping, Flags: 1 }
                && answer.Payload.SequenceEqual(payload), $"{line}: {Describe(answer)}");
            return;
        }

        if (words[1] == "end")
        {
            while (await connection.ReceiveAsync() is { } late)
            {
                Assert.True(late.Type is FrameType.Settings or FrameType.WindowUpdate, $"{line}: {Describe(late)}");
            }

            return;
        }

        (FrameType type, uint stream) = Head(words[1]);
        (FrameType Type, byte Flags, uint Stream, byte[] Payload) frame = await NextAsync(line, type);
        string[] fields = type == FrameType.Headers ? Fields(frame.Payload) : [];
        Assert.True(frame.Type == type && frame.Stream == stream, $"{line}: {Describe(frame)}");
        foreach (string word in words[2..])
        {
            bool isRight = word switch
            {
                "+END_STREAM" or "+ACK" => (frame.Flags & 1) != 0,
                "-END_STREAM" => (frame.Flags & 1) == 0,
                _ when word[0] == '!' => !fields.Any(field => field.StartsWith($"{word[1..]}=", StringComparison.Ordinal)),
                _ when type == FrameType.Headers => fields.Contains(word),
                _ when type == FrameType.Reset => ErrorOf(word) == BinaryPrimitives.ReadUInt32BigEndian(frame.Payload),
                _ when type == FrameType.GoAway => ErrorOf(word) == BinaryPrimitives.ReadUInt32BigEndian(frame.Payload.AsSpan(4)),
                _ => Payload(type, [word]).SequenceEqual(frame.Payload),
            };
            Assert.True(isRight, $"{line}: {word} is missing in {Describe(frame)}");
        }
    }

    /// <summary>Returns the next frame. Skips SETTINGS and WINDOW_UPDATE unless that type is expected.</summary>
    private async Task<(FrameType Type, byte Flags, uint Stream, byte[] Payload)> NextAsync(string line, FrameType expected)
    {
        while (true)
        {
            (FrameType Type, byte Flags, uint Stream, byte[] Payload) frame = await connection.ReceiveAsync()
                ?? throw new InvalidOperationException($"{line}: the connection has ended");
            if (frame.Type == expected || frame.Type is not (FrameType.Settings or FrameType.WindowUpdate))
            {
                return frame;
            }
        }
    }

    private static (FrameType Type, uint Stream) Head(string word)
    {
        string[] parts = word.Split('@');
        return (s_types[parts[0]], parts.Length > 1 ? uint.Parse(parts[1], CultureInfo.InvariantCulture) : 0);
    }

    private static byte[] Payload(FrameType type, List<string> words)
    {
        if (words.Count == 0)
        {
            return [];
        }

        if (type is FrameType.Headers or FrameType.Continuation)
        {
            return Block(words);
        }

        string word = words[0];
        return type switch
        {
            _ when word[0] == 'x' => Convert.FromHexString(word[1..]),
            _ when word[0] == '"' => Encoding.ASCII.GetBytes(word.Trim('"')),
            _ when word.StartsWith("zeros(", StringComparison.Ordinal) =>
                new byte[int.Parse(word[6..^1], CultureInfo.InvariantCulture)],
            FrameType.Settings => [.. words.SelectMany(pair => Setting(pair.Split('=')))],
            FrameType.Reset => Number(ErrorOf(word)),
            FrameType.GoAway => [0, 0, 0, 0, .. Number(ErrorOf(word))],
            FrameType.Priority => [.. Number(uint.Parse(word, CultureInfo.InvariantCulture)), 1],
            _ => Number(uint.Parse(word, CultureInfo.InvariantCulture)),
        };
    }

    /// <summary>
    /// Encodes header fields as HPACK literals. A word such as x82 ("x", then hexadecimal digits) is inserted as raw bytes.
    /// </summary>
    private static byte[] Block(List<string> words)
    {
        var block = new List<byte>();
        for (int place = 0; place < words.Count; place++)
        {
            string word = words[place];
            if (word == "=1")
            {
                Add(block, "", "1");
            }
            else if (word is "GET" or "POST" or "HEAD" or "OPTIONS")
            {
                Add(block, ":method", word);
                Add(block, ":scheme", "http");
                Add(block, ":path", words[++place]);
            }
            else if (word[0] == 'x' && word.Length % 2 == 1 && word.AsSpan(1).IndexOfAnyExcept("0123456789abcdef") < 0)
            {
                block.AddRange(Convert.FromHexString(word[1..]));
            }
            else
            {
                word = word.Replace("\\s", " ", StringComparison.Ordinal).Replace("\\n", "\n", StringComparison.Ordinal);
                int end = word.IndexOf('=', 1);
                string value = word[(end + 1)..];
                Add(block, word[..end], value.StartsWith("long(", StringComparison.Ordinal)
                    ? new string('a', int.Parse(value[5..^1], CultureInfo.InvariantCulture)) : value);
            }
        }

        return [.. block];
    }

    private static void Add(List<byte> block, string name, string value)
    {
        block.Add(0);
        foreach (string text in (string[])[name, value])
        {
            const int Limit = 0x7f;
            if (text.Length < Limit)
            {
                block.Add((byte)text.Length);
            }
            else
            {
                block.Add(Limit);
                int left = text.Length - Limit;
                for (; left > Limit; left >>= 7)
                {
                    block.Add((byte)(left | 0x80));
                }

                block.Add((byte)left);
            }

            block.AddRange(Encoding.Latin1.GetBytes(text));
        }
    }

    private string[] Fields(byte[] payload)
    {
        List<HeaderField> fields = [];
        _decoder.Decode(payload, fields);
        return [.. fields.Select(field => $"{field.Name}={field.Value}")];
    }

    private static uint ErrorOf(string word) => Enum.TryParse(word, out Http2Error error) ? (uint)error
        : uint.Parse(word, CultureInfo.InvariantCulture);

    private static byte[] Setting(string[] pair) =>
        [0, byte.Parse(pair[0], CultureInfo.InvariantCulture), .. Number(uint.Parse(pair[1], CultureInfo.InvariantCulture))];

    private static byte[] Number(uint value)
    {
        byte[] bytes = new byte[4];
        BinaryPrimitives.WriteUInt32BigEndian(bytes, value);
        return bytes;
    }

    private static byte[] Frame(FrameType type, byte flags, uint stream, byte[] payload) =>
        [.. Number((uint)payload.Length)[1..], (byte)type, flags, .. Number(stream), .. payload];

    private static string Describe((FrameType Type, byte Flags, uint Stream, byte[] Payload) frame) =>
        $"got {frame.Type}@{frame.Stream} flags {frame.Flags} "
        + Convert.ToHexString(frame.Payload.AsSpan(0, Math.Min(100, frame.Payload.Length)));
}
