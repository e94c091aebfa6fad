using System.Buffers;
using System.IO.Compression;
using Grpc.Core;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>Compression of messages with gzip, the only supported algorithm.</summary>
internal static class MessageCompression
{
    /// <summary>The value of grpc-accept-encoding: the encodings that clients may use.</summary>
    public const string Known = "identity,gzip";

    /// <summary>
    /// Compresses a message with its prefix. The result is in memory as a whole, because the prefix must contain its size.
    /// </summary>
    public static IBody Compress(IBody message)
    {
        const int PieceSize = 16 * 1024;
        var output = new MemoryStream();
        output.Write(new byte[MessagePrefix.Length]);
        byte[] piece = ArrayPool<byte>.Shared.Rent(PieceSize);
        using (var gzip = new GZipStream(output, CompressionLevel.Fastest, leaveOpen: true))
        {
            message.Fill(piece.AsSpan(0, MessagePrefix.Length));
            for (long left = message.Size - MessagePrefix.Length; left > 0;)
            {
                int length = (int)Math.Min(left, PieceSize);
                message.Fill(piece.AsSpan(0, length));
                gzip.Write(piece, 0, length);
                left -= length;
            }
        }

        OutputBuffer.Return(piece);
        Memory<byte> whole = output.GetBuffer().AsMemory(0, (int)output.Length);
        MessagePrefix.Write(whole.Span, whole.Length - MessagePrefix.Length, isCompressed: true);
        return new ArrayBody(whole);
    }

    /// <summary>Decompresses a message.</summary>
    /// <exception cref="RpcException">The message is malformed, or exceeds the limit in bytes after decompression.</exception>
    public static ReadOnlySpan<byte> Decompress(ReadOnlySpan<byte> message, int limit)
    {
        const int Expected = 4;
        using var gzip = new GZipStream(new MemoryStream(message.ToArray()), CompressionMode.Decompress);
        byte[] output = new byte[Math.Min(limit + 1L, Math.Max(1024, message.Length * (long)Expected))];
        int length = 0;
        try
        {
            for (int count; (count = gzip.Read(output, length, output.Length - length)) > 0;)
            {
                length += count;
                if (length > limit)
                {
                    throw new RpcException(new Status(StatusCode.ResourceExhausted,
                        $"grpc: received message after decompression larger than max {limit}"));
                }

                if (length == output.Length)
                {
                    Array.Resize(ref output, (int)Math.Min(limit + 1L, output.Length * 2L));
                }
            }
        }
        catch (InvalidDataException error)
        {
            throw new RpcException(new Status(StatusCode.Internal,
                $"grpc: failed to decompress the received message: {error.Message}"));
        }

        return output.AsSpan(0, length);
    }
}
