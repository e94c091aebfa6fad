using System.ComponentModel;
using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Server.Replication;

/// <summary>
/// Encodes the bodies of /leases/internal (spec 04 §4.6): the client API's request or response, wrapped as field 1 of another
/// message.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class LeaseInternal
{
    private const uint FieldOne = 10;

    public static byte[] EncodeRequest(long id, bool withKeys) => Wrap(new LeaseTimeToLiveRequest { ID = id, Keys = withKeys });

    /// <summary>Throws <see cref="InvalidProtocolBufferException"/> if the body is malformed.</summary>
    public static LeaseTimeToLiveRequest DecodeRequest(byte[] body) => LeaseTimeToLiveRequest.Parser.ParseFrom(Unwrap(body));

    public static byte[] EncodeResponse(LeaseTimeToLiveResponse response) => Wrap(response);

    public static LeaseTimeToLiveResponse DecodeResponse(byte[] body) => LeaseTimeToLiveResponse.Parser.ParseFrom(Unwrap(body));

    private static byte[] Wrap(IMessage message)
    {
        using var stream = new MemoryStream();
        using (var output = new CodedOutputStream(stream, leaveOpen: true))
        {
            output.WriteTag(FieldOne);
            output.WriteMessage(message);
        }

        return stream.ToArray();
    }

    private static ByteString Unwrap(byte[] body)
    {
        var input = new CodedInputStream(body);
        ByteString content = ByteString.Empty;
        while (input.ReadTag() is var tag && tag != 0)
        {
            if (tag == FieldOne)
            {
                content = input.ReadBytes();
            }
            else
            {
                input.SkipLastField();
            }
        }

        return content;
    }
}
