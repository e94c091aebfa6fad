using Quorate.Fairness;
using Quorate.Protocol.Transport;

namespace Quorate.Http.Http2;

/// <summary>
/// Collects the pieces of one message in memory that the budget counts, and may take away. It grows with the bytes that arrive,
/// never with a length that a client announces. Once it is lost, taken or dropped, it stays empty. It is thread-safe.
/// </summary>
/// <param name="lost">Called at most once, on any thread, if memory for the content is refused or taken away.</param>
internal sealed class BudgetedBuffer(Account account, Action lost) : IDisposable
{
    /// <summary>
    /// A message up to this size in bytes needs no reservation in the budget. The fixed amount that each call is charged covers
    /// it.
    /// </summary>
    public const int SmallSize = 1024;

    private const int ChunkSize = 16 * 1024;

    private readonly Lock _gate = new();
    private List<byte[]>? _chunks = [WeakArrayPool.Rent(SmallSize)];
    private int _capacity = SmallSize;
    private Reservation? _reservation;

    /// <summary>The number of bytes that were appended.</summary>
    public int Length { get; private set; }

    /// <summary>
    /// Appends a piece. Returns false if the content was already lost, taken or dropped. If the buffer cannot grow, it frees its
    /// content, calls <c>lost</c>, and returns false too.
    /// </summary>
    public bool TryAppend(ReadOnlySpan<byte> piece)
    {
        lock (_gate)
        {
            if (_chunks is not null && TryGrow(_chunks, (long)Length + piece.Length))
            {
                for (int count; !piece.IsEmpty; piece = piece[count..], Length += count)
                {
                    count = Math.Min(piece.Length, ChunkSize - (Length % ChunkSize));
                    piece[..count].CopyTo(_chunks[Length / ChunkSize].AsSpan(Length % ChunkSize));
                }

                return true;
            }
        }

        Lose();
        return false;
    }

    /// <summary>Fills a span with the bytes from an offset on. Returns false if the content was lost, taken or dropped.</summary>
    public bool TryRead(int offset, Span<byte> span)
    {
        lock (_gate)
        {
            if (_chunks is null)
            {
                return false;
            }

            for (int count; !span.IsEmpty; span = span[count..], offset += count)
            {
                count = Math.Min(span.Length, ChunkSize - (offset % ChunkSize));
                _chunks[offset / ChunkSize].AsSpan(offset % ChunkSize, count).CopyTo(span);
            }

            _reservation?.Touch();
            return true;
        }
    }

    /// <summary>
    /// Moves the content into <see cref="PooledBytes"/>, which the budget does not count. Returns null if the content was already
    /// lost, taken or dropped. If the heap has no room for the copy, it frees the content, calls <c>lost</c>, and returns null.
    /// </summary>
    public ArraySegment<byte>? Take()
    {
        try
        {
            lock (_gate)
            {
                if (_chunks is null)
                {
                    return null;
                }

                ArraySegment<byte> whole = PooledBytes.Rent(Length);
                TryRead(0, whole);
                TryDrop();
                return whole;
            }
        }
        catch (OutOfMemoryException)
        {
            Lose();
            return null;
        }
    }

    /// <summary>Frees the content. Returns false if it was gone already.</summary>
    public bool TryDrop()
    {
        lock (_gate)
        {
            if (_chunks is not { } chunks)
            {
                return false;
            }

            // Returning a chunk can fail when the heap is full. Forget them first, so that none is ever returned and lent twice.
            _chunks = null;
            _reservation?.Dispose();
            chunks.ForEach(OutputBuffer.Return);
            return true;
        }
    }

    public void Dispose() => TryDrop();

    private bool TryGrow(List<byte[]> chunks, long needed)
    {
        if (needed <= _capacity)
        {
            return true;
        }

        long capacity = (needed + ChunkSize - 1) / ChunkSize * ChunkSize;
        _reservation ??= account.Reserve(Lose);
        if (capacity > Array.MaxLength || !_reservation.TryAdd(capacity - _capacity, account.Budget.CallHeadroom))
        {
            return false;
        }

        try
        {
            if (_capacity == SmallSize)
            {
                byte[] small = chunks[0];
                chunks[0] = WeakArrayPool.Rent(ChunkSize);
                small.AsSpan(0, Length).CopyTo(chunks[0]);
                OutputBuffer.Return(small);
            }

            while (chunks.Count < capacity / ChunkSize)
            {
                chunks.Add(WeakArrayPool.Rent(ChunkSize));
            }
        }
        catch (OutOfMemoryException)
        {
            // The budget always has room for the largest request, even if the heap has not.
            return false;
        }

        _capacity = (int)capacity;
        return true;
    }

    private void Lose()
    {
        if (TryDrop())
        {
            lost();
        }
    }
}
