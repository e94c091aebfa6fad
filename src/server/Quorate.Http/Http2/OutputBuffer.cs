using Quorate.Protocol.Transport;

namespace Quorate.Http.Http2;

/// <summary>A buffer for output. It uses pooled memory, and none while it is empty.</summary>
internal sealed class OutputBuffer
{
    private const int MinSize = 4096;

    private byte[] _bytes = [];

    public int Length { get; private set; }

    /// <summary>Extends the content by a number of bytes and returns their space. The caller must write all of them.</summary>
    public Span<byte> Add(int count)
    {
        if (Length + count > _bytes.Length)
        {
            byte[] larger = WeakArrayPool.Rent(Math.Max(Length + count, Math.Max(MinSize, _bytes.Length * 2)));
            _bytes.AsSpan(0, Length).CopyTo(larger);

            // Returning an array can fail when the heap is full. Forget it first, so that it is never returned twice.
            (byte[] smaller, _bytes) = (_bytes, larger);
            Return(smaller);
        }

        Length += count;
        return _bytes.AsSpan(Length - count, count);
    }

    /// <summary>Takes back the last bytes that were added.</summary>
    public void Remove(int count) => Length -= count;

    /// <summary>Removes and returns the whole content. The caller gives the array back with <see cref="Return"/>.</summary>
    public ArraySegment<byte> Detach()
    {
        var taken = new ArraySegment<byte>(_bytes, 0, Length);
        _bytes = [];
        Length = 0;
        return taken;
    }

    public static void Return(byte[] bytes)
    {
        if (PooledBytes.IsPooled(bytes))
        {
            WeakArrayPool.Return(bytes);
        }
    }
}
