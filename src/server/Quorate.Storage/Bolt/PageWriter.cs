namespace Quorate.Storage.Bolt;

/// <summary>
/// Writes the pages of a commit while they are encoded. Consecutive pages share one system call, and a commit of any size needs
/// only one small buffer. Writing early is safe, because no committed state uses these pages.
/// </summary>
internal sealed class PageWriter(BoltDatabase database) : IDisposable
{
    /// <summary>The size of the buffer in bytes. It is small enough to fit into the processor's cache.</summary>
    private const int BufferSize = 256 * 1024;

    private byte[] _buffer = NodeBuffers.Rent(BufferSize);
    private ulong _first;
    private int _length;

    /// <summary>The id of the first page of each tree node that this commit has written so far.</summary>
    public List<ulong> Nodes { get; } = [];

    /// <summary>Returns zeroed space for the pages of a node. The caller must fill it before its next call.</summary>
    public Span<byte> Add(ulong id, ulong pages)
    {
        int length = checked((int)pages * database.PageSize);
        if (id != _first + (ulong)(_length / database.PageSize) || length > _buffer.Length - _length)
        {
            Flush();
            _first = id;
        }

        if (length > _buffer.Length)
        {
            byte[] small = _buffer;
            _buffer = NodeBuffers.Rent(length);
            NodeBuffers.Return(small);
        }

        Nodes.Add(id);
        Span<byte> space = _buffer.AsSpan(_length, length);
        space.Clear();
        _length += length;
        return space;
    }

    public void Flush()
    {
        if (_length > 0)
        {
            database.WritePages(_first, _buffer.AsSpan(0, _length));
            _length = 0;
        }
    }

    public void Dispose() => NodeBuffers.Return(_buffer);
}
