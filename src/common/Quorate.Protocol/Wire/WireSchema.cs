using Google.Protobuf.Reflection;
using static Google.Protobuf.WireFormat;

namespace Quorate.Protocol.Wire;

/// <summary>
/// The fields of a message type in a table by number. Every request and log entry is checked field by field, for which the
/// lookups of a <see cref="MessageDescriptor"/> are too slow.
/// </summary>
internal sealed class WireSchema
{
    private readonly Field?[] _fields;

    /// <param name="built">The tables begun so far. They end the recursion, because a transaction contains itself.</param>
    private WireSchema(MessageDescriptor type, Dictionary<MessageDescriptor, WireSchema> built)
    {
        built.Add(type, this);
        IList<FieldDescriptor> fields = type.Fields.InFieldNumberOrder();
        _fields = new Field?[fields.Count == 0 ? 0 : fields[^1].FieldNumber + 1];
        foreach (FieldDescriptor field in fields)
        {
            WireSchema? message = field.FieldType == FieldType.Message
                ? built.GetValueOrDefault(field.MessageType) ?? new WireSchema(field.MessageType, built)
                : null;
            _fields[field.FieldNumber] = new Field(field, TypeOf(field), message);
        }
    }

    public static WireSchema Of(MessageDescriptor type) => new(type, []);

    /// <summary>The wire type of one value of a field.</summary>
    public static WireType TypeOf(FieldDescriptor field) => field.FieldType switch
    {
        FieldType.Message or FieldType.Bytes or FieldType.String => WireType.LengthDelimited,
        FieldType.Fixed32 or FieldType.SFixed32 or FieldType.Float => WireType.Fixed32,
        FieldType.Fixed64 or FieldType.SFixed64 or FieldType.Double => WireType.Fixed64,
        _ => WireType.Varint,
    };

    /// <summary>Returns null for an unknown field.</summary>
    public Field? Find(int number) => (uint)number < (uint)_fields.Length ? _fields[number] : null;

    /// <param name="Message">The table of the field's type; null if that is not a message.</param>
    public sealed record Field(FieldDescriptor Descriptor, WireType Type, WireSchema? Message);
}
