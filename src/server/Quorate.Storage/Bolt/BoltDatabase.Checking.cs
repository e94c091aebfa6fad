using System.Buffers;
using System.Buffers.Binary;

namespace Quorate.Storage.Bolt;

/// <summary>
/// Detection of damaged pages. Every page is read from the file and compared with its checksum before it is used through the
/// memory mapping, and again in each round started by <see cref="Recheck"/>. Reason: if a sector is unreadable or the file was
/// truncated, reading the file returns an error that names the place, but touching the mapping raises SIGBUS, which ends the
/// process. Managed code cannot handle that signal, because it may have interrupted other managed code.
/// </summary>
public sealed unsafe partial class BoltDatabase
{
    /// <summary>The number of bytes per read in a check of the whole file. They fit into the processor's cache.</summary>
    private const int BytesPerRead = 256 * 1024;

    /// <summary>
    /// Starts a new round of checks: each page is read and compared with its checksum again when it is next used. This finds
    /// damage that happened after the last check.
    /// </summary>
    public void Recheck() => _seals.Recheck();

    /// <summary>
    /// Checks that the file was not truncated below the pages in use. This is cheap enough to do once a second.
    /// </summary>
    /// <exception cref="BoltException">The file is shorter than the newest state.</exception>
    public void CheckLength()
    {
        long needed = Size;
        long length;
        try
        {
            length = _file.Length;
        }
        catch (Exception error) when (error is IOException or ObjectDisposedException)
        {
            // The file was replaced, or the database is closed.
            return;
        }

        if (length < needed && Size >= needed)
        {
            throw Damaged((ulong)(length / PageSize), $"the file has {length} bytes, {needed} are in use: it was cut off");
        }
    }

    internal BoltException Damaged(ulong page, string what, Exception? cause = null)
    {
        var error = new BoltException($"{Path}: page {page} at offset {page * (ulong)PageSize}: {what}", cause);
        _options.FoundDamage?.Invoke(error);
        return error;
    }

    /// <summary>Reads a page from the file and compares it with its checksum.</summary>
    /// <exception cref="BoltException">The page is unreadable, missing or damaged.</exception>
    internal void CheckPage(ulong id, ulong highWater) => ArrayPool<byte>.Shared.Return(ReadNode(id, highWater).Array!);

    /// <summary>Reads and checks a page with its overflow pages. The caller returns the array to the shared pool.</summary>
    /// <exception cref="BoltException">The page is unreadable, missing or damaged.</exception>
    internal ArraySegment<byte> ReadNode(ulong id, ulong highWater)
    {
        byte[] node = ArrayPool<byte>.Shared.Rent(PageSize);
        ReadPages(id, node.AsSpan(0, PageSize));
        ulong pages = 1UL + BinaryPrimitives.ReadUInt32LittleEndian(node.AsSpan(12));
        if (BinaryPrimitives.ReadUInt64LittleEndian(node) is var found && found != id)
        {
            throw Damaged(id, $"page {id} says that it is page {found}");
        }

        if (pages > highWater - id || pages > (ulong)(Array.MaxLength / PageSize))
        {
            throw Damaged(id, $"page {id} with {pages - 1} more is out of bounds, the high-water mark is {highWater}");
        }

        int length = (int)pages * PageSize;
        if (pages > 1)
        {
            ArrayPool<byte>.Shared.Return(node);
            node = ArrayPool<byte>.Shared.Rent(length);
            ReadPages(id, node.AsSpan(0, length));
        }

        return _seals.Check(node.AsSpan(0, length), id) is { } fault ? throw Damaged(id, fault) : new(node, 0, length);
    }

    /// <summary>
    /// Checks all pages in file order, which is the fastest order for disks. A place without a valid page may be free space; the
    /// caller finds that out when it walks the tree, and checks pages that are in use again. Returns an array that has, for the
    /// first page of each valid leaf, the number of pages that the leaf occupies, and 0 for all other pages.
    /// </summary>
    private byte[] CheckInOrder()
    {
        var leaves = new byte[_meta.HighWater];
        ulong perRead = (ulong)Math.Max(BytesPerRead / PageSize, 1);
        byte[] buffer = ArrayPool<byte>.Shared.Rent((int)perRead * PageSize);
        for (ulong start = 2; start < _meta.HighWater;)
        {
            int count = 0;
            try
            {
                count = _file.Read((long)start * PageSize, buffer.AsSpan(0,
                    (int)Math.Min(perRead, _meta.HighWater - start) * PageSize)) / PageSize;
            }
            catch (IOException)
            {
                // Ignored here: if one of these pages is in use, the walk through the tree reports it.
            }

            int at = 0;
            while (at < count)
            {
                ReadOnlySpan<byte> page = buffer.AsSpan(at * PageSize, (count - at) * PageSize);
                long pages = 1L + BinaryPrimitives.ReadUInt32LittleEndian(page[12..]);
                bool isPage = BinaryPrimitives.ReadUInt64LittleEndian(page) == start + (ulong)at;
                if (isPage && pages > count - at && pages <= (long)perRead)
                {
                    // This page continues after the end of the buffer. Start the next read at it.
                    break;
                }

                ulong id = start + (ulong)at;
                if (!isPage || pages > count - at || _seals.Check(page[..(int)(pages * PageSize)], id) is not null)
                {
                    at++;
                    continue;
                }

                if (BinaryPrimitives.ReadUInt16LittleEndian(page[8..]) == (ushort)PageKind.Leaf && !_seals.IsUnsealed(id)
                    && pages <= byte.MaxValue)
                {
                    leaves[id] = (byte)pages;
                }

                at += (int)pages;
            }

            start += at > 0 ? (ulong)at : perRead;
        }

        ArrayPool<byte>.Shared.Return(buffer);
        return leaves;
    }

    /// <summary>Reads consecutive pages from the file.</summary>
    /// <exception cref="BoltException">The pages are unreadable, or the file is too short.</exception>
    internal void ReadPages(ulong id, Span<byte> target)
    {
        int count;
        try
        {
            count = _file.Read((long)id * PageSize, target);
        }
        catch (IOException error)
        {
            throw Damaged(id, $"it cannot be read: {error.Message}", error);
        }

        if (count < target.Length)
        {
            throw Damaged(id, "the file ends before or inside of it: it was cut off");
        }
    }
}
