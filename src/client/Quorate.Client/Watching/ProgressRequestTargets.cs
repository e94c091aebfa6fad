using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>
/// Names the watches that a progress request is meant for, in an extra protobuf field that members ignore. Quorate's proxy has a
/// stream to a member for each range, and without these ids it would have to request progress on all of those streams.
/// </summary>
internal static class ProgressRequestTargets
{
    /// <summary>The tag of <c>repeated int64 watch_ids = 10001 [packed = false]</c>.</summary>
    private const uint Tag = 10001 << 3;

    public static WatchRequest RequestFor(IEnumerable<long> ids)
    {
        using var bytes = new MemoryStream();
        using var output = new CodedOutputStream(bytes, bufferSize: 64);
        foreach (long id in ids)
        {
            output.WriteTag(Tag);
            output.WriteInt64(id);
        }

        output.Flush();
        return new WatchRequest { ProgressRequest = WatchProgressRequest.Parser.ParseFrom(bytes.ToArray()) };
    }

    /// <summary>Returns the ids of the watches that a progress request names; none if it is meant for the whole stream.</summary>
    public static IEnumerable<long> IdsOf(WatchProgressRequest request)
    {
        using var input = new CodedInputStream(request.ToByteArray());
        while (input.ReadTag() == Tag)
        {
            yield return input.ReadInt64();
        }
    }
}
