using Grpc.Core;
using Quorate.Fairness;

namespace Quorate.Replication.Queues;

/// <summary>
/// Allocates memory for the data of proposals. The log keeps thousands of entries in memory for a while. As parts of large arrays
/// they are only a few objects for the garbage collector, which otherwise spent a third of the time of puts on moving them. Each
/// thread fills a chunk of its own, so no locking is needed.
/// </summary>
internal static class EntryAllocator
{
    /// <summary>
    /// The bytes in a chunk. A chunk is small enough to stay out of the large object heap, which only a full collection frees.
    /// </summary>
    private const int ChunkSize = 64 * 1024;

    /// <summary>Data of more than this many bytes gets an array of its own instead of a part of a chunk.</summary>
    private const int MaxPiece = ChunkSize / 8;

    [ThreadStatic]
    private static byte[]? t_chunk;

    [ThreadStatic]
    private static int t_used;

    /// <summary>Returns memory with undefined content: the caller has to overwrite all of it.</summary>
    /// <exception cref="EtcdException">The heap has no room.</exception>
    public static Memory<byte> Allocate(int size)
    {
        if (size > MaxPiece)
        {
            return NewArray(size);
        }

        if (t_chunk is null || t_used + size > ChunkSize)
        {
            t_chunk = NewArray(ChunkSize);
            t_used = 0;
        }

        t_used += size;
        return t_chunk.AsMemory(t_used - size, size);
    }

    private static byte[] NewArray(int size)
    {
        try
        {
            return GC.AllocateUninitializedArray<byte>(size);
        }
        catch (OutOfMemoryException)
        {
            // Nothing was proposed yet, so the client may safely retry.
            throw new EtcdException(StatusCode.ResourceExhausted, MemoryBudget.ShortageText);
        }
    }
}
