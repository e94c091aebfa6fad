using System.Runtime.CompilerServices;
using static Google.Protobuf.WireFormat;

namespace Quorate.Protocol.Wire;

/// <summary>
/// Steps through the fields of an encoded message without copying them. It never throws: it stops at the first malformed field.
/// </summary>
internal ref struct WireFieldReader(ReadOnlySpan<byte> message)
{
    private readonly ReadOnlySpan<byte> _message = message;
    private int _start;
    private int _length;
    private int _position;
    private ulong _tag;

    /// <summary>The number in the lower 32 bits of the tag, which are all that the protobuf library reads.</summary>
    public readonly int FieldNumber => GetTagFieldNumber((uint)_tag);

    public readonly WireType Type => GetTagWireType((uint)_tag);

    /// <summary>Whether the tag has more than 32 bits.</summary>
    public readonly bool HasWideTag => _tag > uint.MaxValue;

    /// <summary>The value of a varint field.</summary>
    public ulong Number { get; private set; }

    /// <summary>The bytes of a field with a given or fixed length.</summary>
    public readonly ReadOnlySpan<byte> Content => _message.Slice(_position - _length, _length);

    /// <summary>The position of the field in the message, including its tag.</summary>
    public readonly Range Extent => _start.._position;

    /// <summary>The deepest nesting of groups in the fields that were read so far.</summary>
    public int GroupDepth { get; private set; }

    /// <summary>The number of fields that were read so far, including those inside groups and the ends of groups.</summary>
    public int FieldCount { get; private set; }

    /// <summary>Once <see cref="MoveNext"/> has returned false, whether it has met the end and not a malformed field.</summary>
    public readonly bool IsAtEnd => _start == _message.Length;

    /// <summary>Whether the field has this number and type for etcd too, which does not cut a wide tag.</summary>
    public readonly bool Is(int number, WireType type) => _tag == MakeTag(number, type);

    /// <summary>Moves to the next field. A group counts as one field without content.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool MoveNext()
    {
        _start = _position;
        return ReadField() && Type != WireType.EndGroup && (Type != WireType.StartGroup || SkipGroup());
    }

    private bool SkipGroup()
    {
        ulong tag = _tag;
        for (int groups = 1; groups > 0; groups += Type switch { WireType.StartGroup => 1, WireType.EndGroup => -1, _ => 0 })
        {
            GroupDepth = Math.Max(GroupDepth, groups);
            if (!ReadField())
            {
                return false;
            }
        }

        _tag = tag;
        return true;
    }

    private bool ReadField()
    {
        ulong number = 0;
        if (!Varint.TryRead(_message, ref _position, out _tag) || Type > WireType.Fixed32
            || (Type is WireType.Varint or WireType.LengthDelimited && !Varint.TryRead(_message, ref _position, out number)))
        {
            return false;
        }

        // Like the protobuf parser, use only the lower 32 bits of a length.
        uint length = Type switch
        {
            WireType.LengthDelimited => (uint)number,
            WireType.Fixed64 => sizeof(long),
            WireType.Fixed32 => sizeof(int),
            _ => 0,
        };
        if (length > _message.Length - _position)
        {
            return false;
        }

        FieldCount++;
        Number = number;
        _length = (int)length;
        _position += _length;
        return true;
    }
}
