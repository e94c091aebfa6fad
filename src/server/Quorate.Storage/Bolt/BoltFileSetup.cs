using System.Buffers.Binary;
using Quorate.Storage.Files;

namespace Quorate.Storage.Bolt;

/// <summary>
/// The steps that prepare a file before a <see cref="BoltDatabase"/> can use it: locking it, writing the first pages of a new
/// database, and reading and rewriting the meta pages.
/// </summary>
internal static class BoltFileSetup
{
    private const int MinPageSize = 1024;
    private const int MaxPageSize = 1024 << 14;

    public static IFile OpenLocked(IFileSystem files, string path, Action? waitForLock)
    {
        while (true)
        {
            IFile file = files.Open(path, OpenMode.Create);
            if (file.TryLock(LockKind.Whole))
            {
                return file;
            }

            file.Dispose();
            if (waitForLock is null)
            {
                throw new BoltException($"{path}: the file is locked by another process");
            }

            waitForLock();
        }
    }

    /// <summary>Returns the newer meta page, or the only valid one. Throws if neither of the two is valid.</summary>
    public static BoltMeta ReadMeta(IFile file)
    {
        var buffer = new byte[BoltMeta.SizeWithMarks];
        string firstError = "file size too small";
        BoltMeta? first = null, second = null;
        IOException? cause = null;
        if (TryRead(file, BoltMeta.Offset, buffer, ref cause))
        {
            first = BoltMeta.TryRead(buffer, out firstError);
        }

        if (first is { } known)
        {
            second = ReadSecondMeta(file, known.PageSize, buffer);
        }
        else
        {
            for (int size = MinPageSize; size <= MaxPageSize && second is null; size *= 2)
            {
                second = ReadSecondMeta(file, size, buffer);
            }
        }

        if (first is null && second is null)
        {
            throw new BoltException($"{cause?.Message ?? firstError}: {file.Path} at offset {BoltMeta.Offset}: "
                + "neither of the two meta pages is valid", cause)
            {
                MetaPageError = cause is null ? firstError : null,
            };
        }

        if (first is { } one && second is { } other)
        {
            return one.Transaction >= other.Transaction ? one : other;
        }

        return first ?? second!.Value;
    }

    private static BoltMeta? ReadSecondMeta(IFile file, int pageSize, byte[] buffer)
    {
        IOException? cause = null;
        return TryRead(file, pageSize + BoltMeta.Offset, buffer, ref cause) && BoltMeta.TryRead(buffer, out _) is { } meta
            && meta.PageSize == pageSize
            ? meta
            : null;
    }

    /// <summary>
    /// Fills the buffer from the file. Returns false if the file is too short or the read fails. The error of a failed read is
    /// stored in <paramref name="cause"/>, unless that has an earlier error already.
    /// </summary>
    private static bool TryRead(IFile file, long offset, Span<byte> target, ref IOException? cause)
    {
        try
        {
            return file.Read(offset, target) == target.Length;
        }
        catch (IOException error)
        {
            cause ??= error;
            return false;
        }
    }

    /// <summary>
    /// Makes the newest commit durable before the pages of the previous one are reused. The data pages of the newest commit are
    /// durable, because they were synced before its meta page was written. The meta page may not be: after a failed sync the page
    /// cache can contain it although the disk does not, and a later sync would not write it again. So this writes it once more.
    /// </summary>
    public static void RewriteMeta(IFile file, BoltMeta newest, BoltOptions options)
    {
        if (options.ReadOnly || options.UnsafeNoSync)
        {
            return;
        }

        var page = new byte[newest.PageSize];
        foreach (long offset in (long[])[0, newest.PageSize])
        {
            IOException? cause = null;
            if (TryRead(file, offset, page, ref cause) && BoltMeta.TryRead(page.AsSpan(BoltMeta.Offset), out _) == newest)
            {
                file.Write(offset, page);
            }
        }

        file.Sync();
    }

    /// <summary>
    /// Whether the file is a new database whose creation was interrupted. Its meta pages are written last, so they contain only
    /// zeros, and the other two pages have no elements. A database with data that has lost both meta pages does not match.
    /// </summary>
    public static bool IsUnfinished(IFile file, int pageSize)
    {
        const int MetaPages = 2, Pages = 4, CountOffset = 10;
        if (file.Length > Pages * pageSize)
        {
            return false;
        }

        var content = new byte[Pages * pageSize];
        IOException? cause = null;
        if (file.Length > 0 && !TryRead(file, 0, content.AsSpan(0, (int)file.Length), ref cause))
        {
            return false;
        }

        bool HasElements(int page) => BinaryPrimitives.ReadUInt16LittleEndian(
            content.AsSpan((page * pageSize) + CountOffset)) > 0;
        return !content.AsSpan(0, MetaPages * pageSize).ContainsAnyExcept((byte)0) && !HasElements(MetaPages)
            && !HasElements(MetaPages + 1);
    }

    public static void Initialize(IFile file, int pageSize)
    {
        var content = new byte[4 * pageSize];
        for (ulong id = 0; id < 2; id++)
        {
            new BoltMeta(pageSize, 3, 2, 4, id) { IsSealed = true }.WritePage(content.AsSpan((int)id * pageSize, pageSize), id);
        }

        BinaryPrimitives.WriteUInt64LittleEndian(content.AsSpan(2 * pageSize), 2);
        BinaryPrimitives.WriteUInt16LittleEndian(content.AsSpan((2 * pageSize) + 8), (ushort)PageKind.FreeList);
        BinaryPrimitives.WriteUInt64LittleEndian(content.AsSpan(3 * pageSize), 3);
        BinaryPrimitives.WriteUInt16LittleEndian(content.AsSpan((3 * pageSize) + 8), (ushort)PageKind.Leaf);
        PageChecksums.Seal(content.AsSpan(3 * pageSize, pageSize), 3);
        file.Write(2 * pageSize, content.AsSpan(2 * pageSize));
        file.Sync();

        // Each meta page is written on its own, and all its nonzero bytes are in its first sector. So a crash leaves either the
        // whole page or only zeros.
        file.Write(pageSize, content.AsSpan(pageSize, pageSize));
        file.Write(0, content.AsSpan(0, pageSize));
        file.Sync();
    }
}
