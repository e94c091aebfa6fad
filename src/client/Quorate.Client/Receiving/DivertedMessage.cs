using System.Buffers;
using Grpc.Core;
using Quorate.Protocol.Transport;

namespace Quorate.Client.Receiving;

/// <summary>A message that was received past gRPC's reader, in the form that its parsers take.</summary>
/// <param name="giveBack">Returns the array to its pool; null if it has none.</param>
internal sealed class DivertedMessage(ArraySegment<byte> bytes, Action<byte[]>? giveBack = null) : DeserializationContext
{
    /// <summary>Messages up to this size in bytes are received without a look at the heap.</summary>
    private const int MaxUnchecked = 1 << 20;

    /// <summary>The bytes that a message leaves to the garbage collector and to other threads, unless the heap is tiny.</summary>
    private const int Headroom = 16 << 20;

    /// <summary>The runtime's pool lends arrays up to this size in bytes. That is enough for one large value.</summary>
    private const int MaxKept = 2 << 20;

    public override int PayloadLength => bytes.Count;

    public ArraySegment<byte> Bytes => bytes;

    /// <summary>Allocates a message of this size, whose content is undefined.</summary>
    /// <param name="heapLimit">The size of the heap in bytes; null for that of this process.</param>
    /// <param name="freesBuffer">See <see cref="EtcdClientOptions.FreesBuffers"/>.</param>
    /// <exception cref="OutOfMemoryException">The heap cannot hold the message together with its parsed form.</exception>
    public static DivertedMessage Allocate(int size, long? heapLimit = null, bool freesBuffer = true)
    {
        // The parsed form takes at least as much again. The check comes before both: if either filled the heap even for a moment,
        // the program's other threads would run out of memory too.
        if (size > MaxUnchecked && !HasRoomFor(2L * size, heapLimit ?? GC.GetGCMemoryInfo().TotalAvailableMemoryBytes))
        {
            throw new InsufficientMemoryException();
        }

        return freesBuffer || size > MaxKept ? new(new(WeakArrayPool.Rent(size), 0, size), WeakArrayPool.Return)
            : new(new(ArrayPool<byte>.Shared.Rent(size), 0, size), static array => ArrayPool<byte>.Shared.Return(array));
    }

    /// <summary>Returns the error of a call whose message of this size in bytes has found no memory.</summary>
    public static RpcException DoesNotFit(long size)
    {
        var cause = new InsufficientMemoryException($"the response of {size} bytes does not fit into the client's free memory");
        return new(new Status(StatusCode.ResourceExhausted, cause.Message, cause));
    }

    public override ReadOnlySequence<byte> PayloadAsReadOnlySequence() => new(bytes);

    public override byte[] PayloadAsNewBuffer() => [.. bytes];

    /// <summary>Gives the memory back. It must be called at most once, when nothing uses the bytes any more.</summary>
    public void Release() => giveBack?.Invoke(bytes.Array!);

    private static bool HasRoomFor(long size, long heapLimit)
    {
        long mayBeUsed = heapLimit - size - Math.Min(heapLimit / 8, Headroom);
        if (GC.GetTotalMemory(forceFullCollection: false) > mayBeUsed)
        {
            GC.Collect();
        }

        return GC.GetTotalMemory(forceFullCollection: false) <= mayBeUsed;
    }
}
