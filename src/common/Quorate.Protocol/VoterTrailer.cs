using Google.Protobuf;
using GrpcMetadata = Grpc.Core.Metadata;

namespace Quorate.Protocol;

/// <summary>
/// The trailer in which a member that stops or is removed lists the members, when it ends a stream. It is the client's last
/// chance to learn of a successor that has joined only moments ago.
/// </summary>
internal static class VoterTrailer
{
    private const string Name = "quorate-members-bin";

    /// <summary>Proxies and gRPC libraries limit trailers, some to 4 KiB, and replace the status if they are larger.</summary>
    private const int MaxBytes = 2048;

    /// <summary>Returns the trailers for a list; none if the list is too long.</summary>
    public static GrpcMetadata Of(MemberListResponse list) =>
        list.CalculateSize() <= MaxBytes ? new GrpcMetadata { { Name, list.ToByteArray() } } : GrpcMetadata.Empty;

    /// <summary>Returns null if the trailers have no list, or a malformed one.</summary>
    public static MemberListResponse? Read(GrpcMetadata trailers)
    {
        try
        {
            return trailers.GetValueBytes(Name) is { } list ? MemberListResponse.Parser.ParseFrom(list) : null;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
