using System.Buffers.Binary;
using System.Globalization;
using Grpc.Core;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>The prefix before each gRPC message: a compression flag and the length.</summary>
internal static class MessagePrefix
{
    public const int Length = GrpcStreamBase.PrefixLength;

    public static void Write(Span<byte> frame, int size, bool isCompressed = false)
    {
        frame[0] = isCompressed ? (byte)1 : (byte)0;
        BinaryPrimitives.WriteInt32BigEndian(frame[1..], size);
    }

    /// <summary>Returns the message after the prefix. It is compressed unless the first byte of the frame is 0.</summary>
    /// <param name="mayBeCompressed">True if the call has declared a compression algorithm.</param>
    /// <exception cref="RpcException">The message is incomplete, malformed or too large.</exception>
    public static ReadOnlySpan<byte> Open(ReadOnlySpan<byte> frame, int limit, bool mayBeCompressed)
    {
        if (frame.Length < Length)
        {
            throw new RpcException(new Status(StatusCode.Internal, "grpc: the request ended too soon"));
        }

        uint length = BinaryPrimitives.ReadUInt32BigEndian(frame[1..]);
        if (frame[0] != 0 && !mayBeCompressed)
        {
            throw new RpcException(new Status(StatusCode.Internal, "grpc: compressed flag set with identity or empty encoding"));
        }

        if (length > limit)
        {
            throw new RpcException(TooLarge(length, limit));
        }

        if (length > frame.Length - Length)
        {
            throw new RpcException(new Status(StatusCode.Internal, "grpc: the request ended too soon"));
        }

        return frame.Slice(Length, (int)length);
    }

    public static Status TooLarge(long size, int limit) => new(StatusCode.ResourceExhausted,
        string.Create(CultureInfo.InvariantCulture, $"grpc: received message larger than max ({size} vs. {limit})"));
}
