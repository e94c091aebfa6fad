using static Google.Protobuf.WireFormat;

namespace Quorate.Protocol.Wire;

/// <summary>
/// Finds known fields that have the wrong wire type. The protobuf library keeps them as unknown fields and encodes them again,
/// whereas the parser of etcd 3.5 refuses the message. So they must not get into the log, which Go members have to parse.
/// </summary>
internal static class WireTypeCheck
{
    /// <summary>
    /// Deeper unknown groups are refused too. Near the library's limit of 100, the proposer would keep them, for example in a
    /// stored permission, whereas the others could read the entry only after <see cref="UnknownFieldEraser"/> had changed it.
    /// </summary>
    private const int MaxGroupDepth = 64;

    /// <summary>Returns the error text for the first such field; null if there is none.</summary>
    /// <param name="message">A message that the protobuf library has parsed, which limits its depth.</param>
    public static string? FindError(ReadOnlySpan<byte> message, WireSchema type)
    {
        for (var reader = new WireFieldReader(message); reader.MoveNext();)
        {
            if (reader.GroupDepth > MaxGroupDepth)
            {
                return $"proto: groups are nested more than {MaxGroupDepth} levels deep";
            }

            if (type.Find(reader.FieldNumber) is not { } field)
            {
                continue;
            }

            // Repeated numbers may be packed into one field with a length.
            if (reader.Type != field.Type && !(field.Descriptor.IsRepeated && reader.Type == WireType.LengthDelimited))
            {
                return $"proto: wrong wireType = {(int)reader.Type} for field {field.Descriptor.PropertyName}";
            }

            if (field.Message is { } nested && FindError(reader.Content, nested) is { } error)
            {
                return error;
            }
        }

        return null;
    }
}
