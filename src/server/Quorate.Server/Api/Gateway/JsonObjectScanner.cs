using System.Buffers;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Finds the end of a JSON object that arrives in pieces. It looks at each byte once, and leaves validation to the parser.
/// </summary>
internal struct JsonObjectScanner
{
    private int _depth;
    private bool _isInString;
    private bool _isEscaped;

    /// <summary>Whether the object has ended.</summary>
    public bool IsComplete { get; private set; }

    /// <summary>
    /// Whether the first byte other than white space is not an opening brace, so that the input is no JSON object.
    /// </summary>
    public bool IsInvalid { get; private set; }

    /// <summary>
    /// Scans the next piece of the input. Returns the number of bytes consumed: all of them, or those up to and including the
    /// byte that ends the object or makes the input invalid.
    /// </summary>
    public long Scan(in ReadOnlySequence<byte> bytes)
    {
        long count = 0;
        foreach (ReadOnlyMemory<byte> piece in bytes)
        {
            foreach (byte next in piece.Span)
            {
                Scan(next);
                count++;
                if (IsComplete || IsInvalid)
                {
                    return count;
                }
            }
        }

        return count;
    }

    private void Scan(byte next)
    {
        if (_isInString)
        {
            _isInString = _isEscaped || next != '"';
            _isEscaped = !_isEscaped && next == '\\';
        }
        else if (next == '{')
        {
            _depth++;
        }
        else if (_depth == 0)
        {
            IsInvalid = !" \t\r\n"u8.Contains(next);
        }
        else if (next == '}')
        {
            IsComplete = --_depth == 0;
        }
        else
        {
            _isInString = next == '"';
        }
    }
}
