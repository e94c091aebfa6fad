using System.Collections;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>Answers as text, without what two servers may never have in common.</summary>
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
