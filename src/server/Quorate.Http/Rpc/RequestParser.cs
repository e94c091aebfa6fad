using Google.Protobuf;
using Grpc.Core;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Http2;
using Quorate.Protocol;
using Quorate.Protocol.Wire;

namespace Quorate.Http.Rpc;

/// <summary>
/// Decompresses and parses the requests of a method: small ones at once, large ones when the fair scheduler gives their client a
/// turn. Its methods throw an <see cref="RpcException"/> if a message is incomplete, malformed or too large, or if memory is
/// short.
/// </summary>
/// <param name="errorPrefix">The beginning of gRPC's error text for a malformed message.</param>
/// <param name="zeroCopyReader">Replaces the reader for a message that will never change, and may refer to its bytes.</param>
internal sealed class RequestParser<T>(MessageReader<T> reader, CallObserver observer, string errorPrefix,
    Func<ReadOnlyMemory<byte>, T>? zeroCopyReader = null)
    where T : class
{
    /// <summary>
    /// A transaction with more comparisons and operations than this is parsed in a turn of the scheduler, however few bytes it
    /// has.
    /// </summary>
    private const int FewParts = 512;

    /// <summary>The fields of the request's type. Threads that race to build this table build equal ones.</summary>
    private WireSchema? _schema;

    /// <summary>Estimates the memory in bytes that a message with its prefix takes once it is parsed.</summary>
    public long CostOf(ReadOnlySpan<byte> frame, GrpcCall call)
    {
        ReadOnlySpan<byte> message = MessagePrefix.Open(frame, observer.MaxReceiveBytes, call.IsCompressed);
        if (frame[0] != 0)
        {
            long size = Math.Min(RequestDecompression.StatedSize(message), observer.MaxReceiveBytes);
            return (CallMemory.RequestCopies * size)
                + (size < RequestDecompression.StepSize ? 0 : RequestDecompression.StateSize);
        }

        // Count the comparisons and operations only for a small message. For a large one, even counting is too much work outside
        // a turn of the scheduler.
        long parts = message.Length <= GrpcStreamBase.SmallRequest ? PartsOf(message) : 0;
        return ((long)CallMemory.RequestCopies * message.Length) + (parts * TxnPartCounter.ParsedSize);
    }

    /// <summary>
    /// Parses a message with its prefix. Returns null if it has too many bytes, or too many comparisons and operations, to be
    /// parsed at once. The caller must then use <see cref="ParseAsync"/>.
    /// </summary>
    public T? TryParse(ReadOnlySpan<byte> frame, GrpcCall call, out int size)
    {
        ReadOnlySpan<byte> message = MessagePrefix.Open(frame, observer.MaxReceiveBytes, call.IsCompressed);
        size = message.Length;
        if (frame[0] == 0)
        {
            return size <= GrpcStreamBase.SmallRequest ? ParseIfFewParts(message, call) : null;
        }

        return size <= RequestDecompression.StepSize ? TryParseCompressed(message, call, out size) : null;
    }

    /// <summary>Parses a message with its prefix. Returns the request, and its size after decompression in bytes.</summary>
    /// <param name="frame">In <see cref="PooledBytes"/>. Afterwards the caller may return them, but not change them.</param>
    public async Task<(T Request, int Size)> ParseAsync(ArraySegment<byte> frame, GrpcCall call, Job job)
    {
        int length = MessagePrefix.Open(frame, observer.MaxReceiveBytes, call.IsCompressed).Length;
        ArraySegment<byte> message = frame.Slice(MessagePrefix.Length, length);
        await job.TurnAsync();
        call.ThrowIfCancelled();
        if (frame[0] == 0)
        {
            // The request outlives the frame, and its value is what this member stores. So it may refer only to an array outside
            // the pool: that was filled once, before this call, and nobody can rent it or write to it again.
            ReadOnlyMemory<byte> immutable = PooledBytes.IsPooled(frame.Array!) ? default : message;
            return (Parse(message, PartsOf(message), call, immutable), length);
        }

        message = await RequestDecompression.DecompressAsync(message, observer.MaxReceiveBytes, call, job).ConfigureAwait(false);
        T request = Parse(message, PartsOf(message), call);
        OutputBuffer.Return(message.Array!);
        return (request, message.Count);
    }

    private T? TryParseCompressed(ReadOnlySpan<byte> message, GrpcCall call, out int size)
    {
        Span<byte> space = stackalloc byte[RequestDecompression.StepSize];
        size = RequestDecompression.TryDecompress(message, space);
        return size >= 0 && size <= observer.MaxReceiveBytes ? ParseIfFewParts(space[..size], call) : null;
    }

    private T? ParseIfFewParts(ReadOnlySpan<byte> message, GrpcCall call) =>
        PartsOf(message) is <= FewParts and int parts ? Parse(message, parts, call) : null;

    private static int PartsOf(ReadOnlySpan<byte> message) => typeof(T) == typeof(TxnRequest) ? TxnPartCounter.Count(message) : 0;

    /// <param name="immutable">The same bytes if they will never change; otherwise empty.</param>
    private T Parse(ReadOnlySpan<byte> message, int parts, GrpcCall call, ReadOnlyMemory<byte> immutable = default)
    {
        observer.Received(call, message.Length);
        if (parts > 0)
        {
            observer.CheckTxnParts(parts);
            call.Stream.Charge((long)parts * TxnPartCounter.ParsedSize);
        }

        try
        {
            T request = immutable.IsEmpty || zeroCopyReader is null ? reader(message) : zeroCopyReader(immutable);
            _schema ??= request is IMessage parsed ? WireSchema.Of(parsed.Descriptor) : null;
            return _schema is { } schema && WireTypeCheck.FindError(message, schema) is { } error
                ? throw Malformed(error)
                : request;
        }
        catch (InvalidProtocolBufferException error)
        {
            throw Malformed(error.Message);
        }
        catch (OutOfMemoryException)
        {
            // No handler has seen the request, so the client may safely retry it.
            throw MemoryBudgetError.Error();
        }
    }

    private RpcException Malformed(string reason) => new(new Status(StatusCode.Internal, $"grpc: {errorPrefix}: {reason}"));
}
