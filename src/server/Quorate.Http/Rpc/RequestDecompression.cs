using System.Buffers.Binary;
using System.IO.Compression;
using Grpc.Core;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>The compression of requests. gzip is the only supported algorithm.</summary>
internal static class RequestDecompression
{
    /// <summary>The value of grpc-accept-encoding: the encodings that clients may use.</summary>
    public const string Known = "identity,gzip";

    /// <summary>The number of bytes that are decompressed in one step.</summary>
    public const int StepSize = 8 * 1024;

    /// <summary>The memory of a decompressor in bytes, with its window and its buffers.</summary>
    public const int StateSize = 64 * 1024;

    /// <summary>The size after decompression that a message claims in its last four bytes (RFC 1952 §2.3.1).</summary>
    public static long StatedSize(ReadOnlySpan<byte> message) =>
        message.Length < sizeof(uint) ? 0 : BinaryPrimitives.ReadUInt32LittleEndian(message[^sizeof(uint)..]);

    /// <summary>
    /// Decompresses a small message into <paramref name="space"/>, and returns its size in bytes. Returns -1 if it fills the
    /// whole space, because more bytes may then follow.
    /// </summary>
    /// <exception cref="RpcException">The message is malformed.</exception>
    public static int TryDecompress(ReadOnlySpan<byte> message, Span<byte> space)
    {
        using var gzip = new GZipStream(new MemoryStream(message.ToArray()), CompressionMode.Decompress);
        int length = Read(gzip, space);
        return length < space.Length ? length : -1;
    }

    /// <summary>
    /// Decompresses a message into an array of <see cref="PooledBytes"/>, and waits for a turn of the fair scheduler after each
    /// step.
    /// </summary>
    /// <exception cref="RpcException">
    /// The message is malformed, or exceeds the limit in bytes after decompression, or memory is short.
    /// </exception>
    public static async Task<ArraySegment<byte>> DecompressAsync(ArraySegment<byte> message, int limit, GrpcCall call, Job job)
    {
        call.Stream.Charge(StateSize);
        var input = new MemoryStream(message.Array!, message.Offset, message.Count);
        using var gzip = new GZipStream(input, CompressionMode.Decompress);
        using var output = new BudgetedBuffer(call.Account, lost: () => { });
        byte[] piece = new byte[StepSize];
        for (int count; (count = Read(gzip, piece)) > 0;)
        {
            if ((long)output.Length + count > limit)
            {
                throw new RpcException(new Status(StatusCode.ResourceExhausted,
                    $"grpc: received message after decompression larger than max {limit}"));
            }

            if (!output.TryAppend(piece.AsSpan(0, count)))
            {
                throw MemoryBudgetError.Error();
            }

            await job.TurnAsync();
            call.ThrowIfCancelled();
        }

        call.Stream.Release(StateSize);
        return output.Take() ?? throw MemoryBudgetError.Error();
    }

    /// <summary>Fills the space unless the message ends first. Returns the number of bytes.</summary>
    private static int Read(GZipStream gzip, Span<byte> space)
    {
        try
        {
            return gzip.ReadAtLeast(space, space.Length, throwOnEndOfStream: false);
        }
        catch (InvalidDataException error)
        {
            throw new RpcException(new Status(StatusCode.Internal,
                $"grpc: failed to decompress the received message: {error.Message}"));
        }
    }
}
