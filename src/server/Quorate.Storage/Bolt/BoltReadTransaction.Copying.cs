using System.Buffers.Binary;
using System.Collections;

namespace Quorate.Storage.Bolt;

/// <summary>
/// Copying of a whole state into another file (spec 05 §4.10). Writes continue in the meantime: the pages that they free are not
/// reused before this transaction ends. Each page is compared with its checksum just before it is returned. So damage does not
/// spread to the copy, and the first bytes are available before the last page is read.
/// </summary>
internal sealed unsafe partial class BoltReadTransaction
{
    private const int CopyChunk = 64 * 1024;

    private long _copied;

    /// <summary>The rest of a page of which <c>ReadCopy</c> has so far returned only a part.</summary>
    private ReadOnlyMemory<byte> _left;

    /// <summary>The copy has compared all used pages below this id with their checksums.</summary>
    private ulong _checked;

    private BitArray? _starts;
    private BitArray? _used;

    /// <summary><c>FindUsed</c> has marked all used pages below this id in <see cref="_used"/>.</summary>
    private ulong _known = 2;

    /// <summary>Marks the pages that belong to this state. If null, the copy finds them from the tree.</summary>
    internal BitArray? UsedPages { get; set; }

    /// <summary>Passes the whole copy to a function, in chunks.</summary>
    /// <exception cref="BoltException">
    /// A page is damaged or unreadable. What was written so far is not a valid database.
    /// </exception>
    public void CopyTo(Action<ReadOnlySpan<byte>> write)
    {
        for (long offset = 0; offset < Size; offset += CopyChunk)
        {
            write(ReadCopy(offset, (int)Math.Min(CopyChunk, Size - offset)));
        }
    }

    /// <summary>
    /// Returns the next part of the copy. Parts must be read in order, from offset 0 on. Free pages are filled with zeros.
    /// </summary>
    /// <exception cref="BoltException">A page is damaged or unreadable. The copy must not be used.</exception>
    public byte[] ReadCopy(long offset, int length)
    {
        if (offset == 0)
        {
            _copied = 0;
            _left = default;
            _checked = 2;
        }

        if (offset != _copied || length > Size - offset)
        {
            throw new ArgumentOutOfRangeException(nameof(offset), $"a copy is read in order: the next part begins at {_copied}");
        }

        _copied += length;
        int pageSize = _database.PageSize;
        if (_left.IsEmpty && length % pageSize == 0)
        {
            return ReadPagesOfCopy((ulong)(offset / pageSize), length / pageSize);
        }

        var part = new byte[length];
        for (int done = 0; done < length;)
        {
            if (_left.IsEmpty)
            {
                _left = ReadPagesOfCopy((ulong)((offset + done) / pageSize), 1);
            }

            int count = Math.Min(_left.Length, length - done);
            _left.Span[..count].CopyTo(part.AsSpan(done));
            _left = _left[count..];
            done += count;
        }

        return part;
    }

    private byte[] ReadPagesOfCopy(ulong first, int count)
    {
        int pageSize = _database.PageSize;
        var part = new byte[count * pageSize];
        ulong end = first + (ulong)count;
        BitArray used = UsedPages ?? FindUsed(end);
        for (ulong page = Math.Max(first, 2); page < end;)
        {
            ulong start = page;
            while (page < end && used[(int)page])
            {
                page++;
            }

            if (page == start)
            {
                page++;
                continue;
            }

            Span<byte> run = part.AsSpan((int)(start - first) * pageSize, (int)(page - start) * pageSize);
            _database.Reader.ReadPages(start, run);
            Check(start, run);
        }

        if (first < 2)
        {
            ReadMetaPages().AsSpan((int)first * pageSize, (int)(Math.Min(end, 2) - first) * pageSize).CopyTo(part);
        }

        return part;
    }

    /// <summary>Checks the pages that begin in a run of consecutive used pages.</summary>
    private void Check(ulong start, ReadOnlySpan<byte> run)
    {
        int pageSize = _database.PageSize;
        ulong end = start + (ulong)(run.Length / pageSize);
        for (ulong page = Math.Max(start, _checked); page < end; page = _checked)
        {
            ReadOnlySpan<byte> rest = run[((int)(page - start) * pageSize)..];
            ulong pages = 1UL + BinaryPrimitives.ReadUInt32LittleEndian(rest[12..]);
            if (BinaryPrimitives.ReadUInt64LittleEndian(rest) != page || pages > end - page)
            {
                // Either the page is damaged or it continues after this run. Read it as a whole to find out.
                _database.Reader.CheckPage(page, _meta.HighWater);
            }
            else if (_database.Checksums.Check(rest[..(int)(pages * (ulong)pageSize)], page) is { } fault)
            {
                throw _database.Damaged(page, fault);
            }

            _checked = page + pages;
        }
    }

    /// <summary>
    /// Finds the used pages below <paramref name="end"/> from the tree, for when the free pages are not known. The first call
    /// reads only branch pages, which say where all other pages begin. The length of a page is read when the copy gets there.
    /// </summary>
    private BitArray FindUsed(ulong end)
    {
        if (_starts is null || _used is null)
        {
            _starts = FindNodes();
            _used = new BitArray(_starts.Length);
        }

        while (_known < end)
        {
            if (!_starts[(int)_known])
            {
                _known++;
                continue;
            }

            for (ulong next = _known + PageAt(_known).Pages; _known < next; _known++)
            {
                _used[(int)_known] = true;
            }
        }

        return _used;
    }

    /// <summary>
    /// Returns a bit for each page, set if a node of this state begins there. The branches say where the leaves begin, so hardly
    /// any leaf is read.
    /// </summary>
    internal BitArray FindNodes()
    {
        var starts = new BitArray(checked((int)_meta.HighWater));
        MarkRoot(Root, HeightOf(Root));
        VisitBranches((_, branch, _) =>
        {
            for (int index = 0; index < branch.Count; index++)
            {
                ulong child = branch.Child(index);
                starts[child < _meta.HighWater ? (int)child : throw _database.Damaged(branch.Id,
                    $"its child {child} is out of bounds, the high-water mark is {_meta.HighWater}")] = true;
            }
        });
        return starts;

        void MarkRoot(Page page, int height)
        {
            starts[(int)page.Id] = true;
            for (int index = 0; index < page.Count; index++)
            {
                if (height > 0)
                {
                    MarkRoot(PageAt(page.Child(index)), height - 1);
                }
                else if (page.IsBucket(index) && BucketOf(page, index) is { RootId: not 0 } bucket)
                {
                    starts[(int)bucket.RootId] = true;
                }
            }
        }
    }

    /// <summary>Returns the two meta pages with which a copy of this state begins.</summary>
    internal byte[] ReadMetaPages()
    {
        // Encode both meta pages from this transaction's state. The meta pages in the file may refer to a newer state by now.
        int pageSize = _database.PageSize;
        var pages = new byte[2 * pageSize];
        for (int page = 0; page < 2; page++)
        {
            (_meta with { Transaction = _meta.Transaction - (ulong)page, StoredIndexId = 0 })
                .WritePage(pages.AsSpan(page * pageSize, pageSize), (ulong)page);
        }

        return pages;
    }
}
