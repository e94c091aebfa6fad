using Google.Protobuf.Reflection;
using static Google.Protobuf.WireFormat;

namespace Quorate.Protocol.Wire;

/// <summary>
/// Finds known fields that have the wrong wire type. The protobuf library keeps them as unknown fields and encodes them again,
/// whereas the parser of etcd up to 3.6 refuses the message. So they must not get into the log, which Go members have to parse.
/// </summary>
internal static class WireTypeCheck
{
    /// <summary>
    /// Deeper unknown groups are refused too. Near the library's limit of 100, the proposer would keep them, for example in a
    /// stored permission, whereas the other members could read the entry only after <see cref="GroupEraser"/> had changed it.
    /// </summary>
    private const int MaxGroupDepth = 64;

    /// <summary>Returns the error text for the first such field; null if there is none.</summary>
    /// <param name="message">A message that the protobuf library has parsed, which limits its depth.</param>
    public static string? FindError(ReadOnlySpan<byte> message, MessageDescriptor type)
    {
        for (var reader = new WireFieldReader(message); reader.MoveNext();)
        {
            if (reader.GroupDepth > MaxGroupDepth)
            {
                return $"proto: groups are nested more than {MaxGroupDepth} levels deep";
            }

            if (type.FindFieldByNumber(reader.FieldNumber) is not { } field)
            {
                continue;
            }

            // Repeated numbers may be packed into one field with a length.
            if (!reader.HasTypeOf(field) && !(field.IsRepeated && reader.Type == WireType.LengthDelimited))
            {
                return $"proto: wrong wireType = {(int)reader.Type} for field {field.PropertyName}";
            }

            if (field.FieldType == FieldType.Message && FindError(reader.Content, field.MessageType) is { } error)
            {
                return error;
            }
        }

        return null;
    }
}
