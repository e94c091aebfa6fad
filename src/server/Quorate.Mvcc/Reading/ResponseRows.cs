using System.Runtime.CompilerServices;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Protocol.Wire;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// The key-value pairs that a range has found, in the order of the response. It knows their size without holding them.
/// </summary>
internal sealed class ResponseRows(MovableReadHold read, bool keysOnly)
{
    /// <summary>The memory overhead of one chunk in bytes.</summary>
    private const int ChunkSize = 128;

    private RowChunk? _first;
    private RowChunk? _last;

    /// <summary>The number of rows at the start of the first chunk that <c>SplitOff</c> has moved to another set.</summary>
    private int _skipped;

    /// <summary>Whether the response must leave out the values.</summary>
    public bool KeysOnly => keysOnly;

    public long Count { get; private set; }

    /// <summary>The number of pairs that a sorted range has found so far. It adds them only when it has seen all keys.</summary>
    public long Found { get; set; }

    /// <summary>The size of the pairs as fields of a message, with their tags and lengths, in bytes.</summary>
    public long Size { get; private set; }

    public RowCursor Start => new(read, _first, _skipped, Count);

    /// <summary>Returns the size of an encoded pair without its value, in bytes.</summary>
    public static int SizeWithoutValue(in RowParts row) =>
        WireFieldWriter.NestedSize(row.Key.Length) + WireFieldWriter.FieldSize((ulong)row.Created)
        + WireFieldWriter.FieldSize((ulong)row.Modified) + WireFieldWriter.FieldSize((ulong)row.Version)
        + WireFieldWriter.FieldSize((ulong)row.Lease);

    /// <summary>Returns the bytes that these rows take in a response, with their tags and lengths.</summary>
    public static long SizeOf(ReadOnlySpan<Row> rows, bool keysOnly)
    {
        long size = 0;
        foreach (Row row in rows)
        {
            size += WireFieldWriter.NestedSize(keysOnly ? SizeWithoutValue(RowCodec.Decode(row.Span)) : row.Length);
        }

        return size;
    }

    /// <summary>Appends the rows of the given revisions as one chunk, and adds them to the count and the size.</summary>
    /// <param name="keys">The key of each revision. Only a keys-only set needs them.</param>
    /// <param name="firstKey">
    /// The key of the first row, if the rows are those of consecutive existing keys at <paramref name="position"/>; otherwise
    /// null. With it, the chunk can find its revisions in the index again and need not store them.
    /// </param>
    public void Add(ReadOnlySpan<Revision> revisions, ReadOnlySpan<FoundKey> keys, ReadPosition position, byte[]? firstKey = null)
    {
        if (revisions.IsEmpty)
        {
            return;
        }

        read.Charge(ChunkSize + (firstKey?.Length ?? revisions.Length * Unsafe.SizeOf<Revision>()));
        int built = 0;
        Row[] rows = keysOnly ? KeysOnlyRowBuilder.Build(read, keys, revisions, out built) : read.Fetch(revisions);
        var chunk = new RowChunk
        {
            Count = rows.Length,
            Revisions = firstKey is null ? revisions.ToArray() : null,
            FirstKey = firstKey,
            Position = position,
            Size = SizeOf(rows, keysOnly),
            BuiltBytes = built,
        };
        read.Keep(chunk, rows);
        Size += chunk.Size;
        Count += rows.Length;
        _last?.Next = chunk;
        _first ??= chunk;
        _last = chunk;
    }

    /// <summary>
    /// Removes the first pairs, at most <paramref name="maxCount"/>, and returns them as a new object. The caller must be inside
    /// <see cref="LongReadHold.Enter"/>.
    /// </summary>
    /// <param name="maxSize">The size in bytes after which no more pairs are taken. The last pair may exceed it.</param>
    public ResponseRows SplitOff(long maxCount, long maxSize)
    {
        var taken = new ResponseRows(read, keysOnly) { _first = _first, _skipped = _skipped };
        while (_first is { } chunk && taken.Count < maxCount && taken.Size <= maxSize)
        {
            bool fits = _skipped == 0 && taken.Count + chunk.Count <= maxCount && taken.Size + chunk.Size <= maxSize;
            if (!fits && _skipped == 0 && taken.Count >= RangeScan.Batch)
            {
                // The next chunk does not fit whole, and enough pairs were taken, so stop at the boundary between the chunks.
                // Taking a part of the next chunk would mean loading its rows to measure them.
                break;
            }

            int count = fits ? chunk.Count : 1;
            taken.Size += fits ? chunk.Size : SizeOf([Start.Row], keysOnly);
            taken.Count += count;
            (_first, _skipped) = _skipped + count == chunk.Count ? (chunk.Next, 0) : (chunk, _skipped + count);
        }

        Count -= taken.Count;
        Size -= taken.Size;
        return taken;
    }
}
