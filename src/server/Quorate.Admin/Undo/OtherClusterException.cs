using Google.Protobuf;
using Quorate.CommandLine;

namespace Quorate.Admin.Undo;

/// <summary>A backup does not have the past of this cluster. The message gives the evidence.</summary>
internal sealed class OtherClusterException(string message) : Exception(message)
{
    public static OtherClusterException ForKey(ByteString key, long revision) =>
        new($"the key {GoText.Quote(key.Span)} at revision {revision} is not the same in both");
}
