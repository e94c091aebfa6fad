using Google.Protobuf;
using Quorate.CommandLine;

namespace Quorate.Admin.Plans;

/// <summary>
/// Thrown if the earlier state that an undo is to restore, such as one from a backup, is not from this cluster's own history. The
/// message gives the evidence.
/// </summary>
internal sealed class OtherClusterException(string message) : Exception(message)
{
    public static OtherClusterException ForKey(ByteString key, long revision) =>
        new($"the key {GoText.Quote(key.Span)} at revision {revision} is not the same in both");
}
