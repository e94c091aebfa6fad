namespace Quorate.Mvcc.Backing;

/// <summary>
/// A stored version of a key: an encoded mvccpb.KeyValue. The bytes are not copied, so they are valid only as long as the view
/// that they came from.
/// </summary>
internal readonly unsafe struct Row
{
    private readonly byte[]? _array;
    private readonly byte* _pointer;
    private readonly int _offset;
    private readonly int _length;

    public Row(byte[] bytes)
    {
        _array = bytes;
        _length = bytes.Length;
    }

    public Row(ArraySegment<byte> bytes) => (_array, _offset, _length) = (bytes.Array, bytes.Offset, bytes.Count);

    /// <param name="mapped">
    /// Bytes that the garbage collector cannot move, such as those in the memory mapping of the file. The row keeps only a
    /// pointer to them.
    /// </param>
    public Row(ReadOnlySpan<byte> mapped)
    {
        _pointer = (byte*)System.Runtime.CompilerServices.Unsafe.AsPointer(
            ref System.Runtime.InteropServices.MemoryMarshal.GetReference(mapped));
        _length = mapped.Length;
    }

    public int Length => _length;

    public ReadOnlySpan<byte> Span =>
        _array is not null ? _array.AsSpan(_offset, _length) : new ReadOnlySpan<byte>(_pointer, _length);

    internal void Prefetch() => Storage.Bolt.CpuPrefetch.Prefetch(_pointer, _array is null ? _length : 0);
}
