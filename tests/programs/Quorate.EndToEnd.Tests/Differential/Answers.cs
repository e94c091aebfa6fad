using System.Collections;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>Formats responses as text, without the cluster ID, member ID and Raft term, which differ between servers.</summary>
internal static class Answers
{
    public static string Text(IMessage answer)
    {
        Clean(answer);
        return answer.ToString()!;
    }

    private static void Clean(IMessage message)
    {
        if (message is ResponseHeader header)
        {
            header.ClusterId = header.MemberId = header.RaftTerm = 0;
            return;
        }

        foreach (FieldDescriptor field in message.Descriptor.Fields.InDeclarationOrder())
        {
            if (field.FieldType != FieldType.Message || field.IsMap)
            {
                continue;
            }

            object? value = field.Accessor.GetValue(message);
            foreach (object? one in field.IsRepeated ? (IEnumerable)value! : new[] { value })
            {
                if (one is IMessage inner)
                {
                    Clean(inner);
                }
            }
        }
    }
}
