using Google.Protobuf.Reflection;
using static Google.Protobuf.WireFormat;

namespace Quorate.Protocol.Wire;

/// <summary>
/// Steps through the fields of an encoded message without copying them. It never throws: it stops at the first malformed field.
/// </summary>
internal ref struct WireFieldReader(ReadOnlySpan<byte> message)
{
    private readonly ReadOnlySpan<byte> _message = message;
    private int _position;

    public int FieldNumber { get; private set; }

    public WireType Type { get; private set; }

    /// <summary>The value of a varint field.</summary>
    public ulong Number { get; private set; }

    /// <summary>The bytes of a field with a given or fixed length.</summary>
    public ReadOnlySpan<byte> Content { get; private set; }

    /// <summary>The position of the field in the message, including its tag.</summary>
    public Range Extent { get; private set; }

    /// <summary>The deepest nesting of groups in the fields that were read so far.</summary>
    public int GroupDepth { get; private set; }

    /// <summary>Moves to the next field. A group counts as one field without content.</summary>
    public bool MoveNext()
    {
        int start = _position;
        if (!ReadField())
        {
            return false;
        }

        (int fieldNumber, WireType type) = (FieldNumber, Type);
        for (int groups = type == WireType.StartGroup ? 1 : 0; groups > 0;)
        {
            GroupDepth = Math.Max(GroupDepth, groups);
            if (!ReadField())
            {
                return false;
            }

            groups += Type switch { WireType.StartGroup => 1, WireType.EndGroup => -1, _ => 0 };
        }

        (FieldNumber, Type, Extent) = (fieldNumber, type, start.._position);
        return true;
    }

    /// <summary>Whether the current field is encoded as one value of the declared type.</summary>
    public readonly bool HasTypeOf(FieldDescriptor field) => Type == field.FieldType switch
    {
        FieldType.Message or FieldType.Bytes or FieldType.String => WireType.LengthDelimited,
        FieldType.Fixed32 or FieldType.SFixed32 or FieldType.Float => WireType.Fixed32,
        FieldType.Fixed64 or FieldType.SFixed64 or FieldType.Double => WireType.Fixed64,
        _ => WireType.Varint,
    };

    private bool ReadField()
    {
        if (!Varint.TryRead(_message, ref _position, out ulong tag))
        {
            return false;
        }

        // Like the protobuf parser, use only the lower 32 bits of a tag and of a length.
        (FieldNumber, Type) = (GetTagFieldNumber((uint)tag), GetTagWireType((uint)tag));
        ulong number = 0;
        if (Type is WireType.Varint or WireType.LengthDelimited && !Varint.TryRead(_message, ref _position, out number))
        {
            return false;
        }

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

        Number = number;
        Content = _message.Slice(_position, (int)length);
        _position += Content.Length;
        return true;
    }
}
