using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Leases;

namespace Quorate.Replication.Peers;

/// <summary>
/// Encodes the bodies of /leases/internal (spec 04 §4.6): the client API's request or response, wrapped as field 1 of another
/// message.
/// </summary>
internal static class LeaseInternal
{
    public static byte[] EncodeRequest(long id, bool withKeys) =>
        new LeaseInternalRequest { LeaseTimeToLiveRequest = new() { ID = id, Keys = withKeys } }.ToByteArray();

    /// <summary>Throws <see cref="InvalidProtocolBufferException"/> if the body is malformed.</summary>
    public static LeaseTimeToLiveRequest DecodeRequest(byte[] body) =>
        LeaseInternalRequest.Parser.ParseFrom(body).LeaseTimeToLiveRequest ?? new();

    public static LeaseTimeToLiveResponse DecodeResponse(byte[] body) =>
        LeaseInternalResponse.Parser.ParseFrom(body).LeaseTimeToLiveResponse ?? new();
}
