using System.Buffers;
using Quorate.Storage.Files;

namespace Quorate.Storage.Bolt;

/// <summary>
/// Writes the pages of a commit while they are encoded. Consecutive pages share one system call, and commits and nodes of any
/// size need only one small buffer. Writing early is safe, because no committed state uses these pages.
/// </summary>
internal sealed class PageWriter(BoltDatabase database) : IDisposable
{
    /// <summary>The size of the buffer in bytes. It is small enough to fit into the processor's cache.</summary>
    private const int BufferSize = 256 * 1024;

    /// <summary>The bytes of the buffer that are used. They are whole pages, and suffice for the elements of any node.</summary>
    private readonly int _capacity = CapacityFor(database);
    private readonly byte[] _buffer = ArrayPool<byte>.Shared.Rent(CapacityFor(database));
    private ulong _first;
    private int _length;

    /// <summary>The offsets of the current node in the buffer. Its end may lie beyond the buffer.</summary>
    private (int Start, int End) _node;

    /// <summary>The checksum of the current node's bytes that have left the buffer.</summary>
    private Crc32C.Interleaved _flushed;

    /// <summary>The id of the first page of each tree node that this commit has written so far.</summary>
    public List<ulong> Nodes { get; } = [];

    /// <summary>Begins a node. Returns space for its header and elements, which the caller must fill at once.</summary>
    public Span<byte> BeginNode(ulong id, ulong pages, int elements)
    {
        int length = checked((int)pages * database.PageSize);
        if (id != _first + (ulong)(_length / database.PageSize) || length > _capacity - _length)
        {
            Flush();
            _first = id;
        }

        Nodes.Add(id);
        (_node, _flushed) = ((_length, _length + length), Crc32C.Interleaved.Empty);
        _length += Page.HeaderSize + (elements * Page.ElementSize);
        return _buffer.AsSpan(_node.Start.._length);
    }

    /// <summary>Adds a key or a value to the current node.</summary>
    public void Write(ReadOnlySpan<byte> bytes)
    {
        for (int room; bytes.Length > (room = _capacity - _length); bytes = bytes[room..])
        {
            bytes[..room].CopyTo(_buffer.AsSpan(_length));
            FlushPiece();
        }

        bytes.CopyTo(_buffer.AsSpan(_length));
        _length += bytes.Length;
    }

    /// <summary>Fills the rest of the current node with zeros, and seals it.</summary>
    public void EndNode()
    {
        while (_node.End > _capacity)
        {
            _buffer.AsSpan(_length.._capacity).Clear();
            FlushPiece();
        }

        _buffer.AsSpan(_length.._node.End).Clear();
        _length = _node.End;
        if (database.SealsPages)
        {
            PageChecksums.Seal(_buffer.AsSpan(_node.Start.._node.End), Nodes[^1], _flushed);
        }
    }

    public void Flush()
    {
        if (_length > 0)
        {
            database.WritePages(_first, _buffer.AsSpan(0, _length));
            _first += (ulong)(_length / database.PageSize);
            _length = 0;
        }
    }

    public void Dispose() => ArrayPool<byte>.Shared.Return(_buffer);

    private static int CapacityFor(BoltDatabase database) => Math.Max(BufferSize, 2 * database.PageSize);

    /// <summary>Writes the whole buffer, which a node that is larger than the buffer has to itself.</summary>
    private void FlushPiece()
    {
        _flushed = _flushed.Add(_buffer.AsSpan(0, _capacity));
        _node.End -= _capacity;
        _length = _capacity;
        Flush();
    }
}
