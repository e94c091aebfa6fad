using Quorate.Storage.Files;

namespace Quorate.Storage.Bolt;

/// <summary>Opening a database, and checking that its file is still intact.</summary>
internal sealed unsafe partial class BoltDatabase
{
    /// <summary>Opens a database. Unless it is opened read-only, a missing file is created as an empty database.</summary>
    public static BoltDatabase Open(IFileSystem files, string path, BoltOptions? options = null)
    {
        options ??= new BoltOptions();
        IFile file = options.ReadOnly ? files.Open(path, OpenMode.Read)
            : BoltFileSetup.OpenLocked(files, path, options.WaitForLock);
        BoltDatabase? database = null;
        try
        {
            if (!options.ReadOnly && BoltFileSetup.IsUnfinished(file, options.PageSize))
            {
                BoltFileSetup.Initialize(file, options.PageSize);
                files.SyncDirectory(System.IO.Path.GetDirectoryName(path) is { Length: > 0 } parent ? parent : ".");
            }

            database = new BoltDatabase(files, file, options);
            BoltFileSetup.RewriteMeta(file, database._meta, options);
            if (database.StoredIndexId is var id && id != 0 && options.HasStoredIndex?.Invoke(id) == true)
            {
                database._search = new FreePageSearch(database, database._meta.HighWater);
                if (database._meta.FreeCount == 0)
                {
                    // A count of 0 means that an earlier release wrote the file without recording the number of free pages. Until
                    // the search has counted them, assume the largest share that BoltShrinker leaves free.
                    database._meta = database._meta with { FreeCount = database._meta.HighWater / BoltShrinker.FreeShare };
                }

                database._unfoundCount = database._meta.FreeCount;
            }
            else if (options is not { ReadOnly: true, SkipsFullCheck: true })
            {
                database.FindFreePages();
            }

            database.SealsPages = !options.KeepsUnsealed || database.HasSealedRoot;
            database.Publish();
            return database;
        }
        catch
        {
            database?._mapping.Dispose();
            file.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Starts a new round of checks: each page is read and compared with its checksum again when it is next used. This finds
    /// damage that happened after the last check.
    /// </summary>
    public void Recheck() => _checksums.Recheck();

    /// <summary>
    /// Checks that the file was not truncated below the pages in use, because reading a missing page through the memory mapping
    /// would end the process. It only asks for the file's length.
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
            // The length is not available, for example because the database was closed meanwhile. Skip the check.
            return;
        }

        if (length < needed && Size >= needed)
        {
            throw Damaged((ulong)(length / PageSize), $"the file has {length} bytes, {needed} are in use: it was truncated");
        }
    }

    /// <inheritdoc cref="CheckedPageReader.Damaged"/>
    internal BoltException Damaged(ulong page, string what) => Reader.Damaged(page, what);

    /// <summary>
    /// Checks every page in use, so that damage is found before new data is built on it, and computes the free pages: those that
    /// the tree does not reach. A stored list of free pages is not trusted (spec 05 §4.6).
    /// </summary>
    private void FindFreePages()
    {
        byte[] leaves = Reader.CheckInOrder(_meta.HighWater);
        var used = new System.Collections.BitArray(checked((int)_meta.HighWater));
        bool isSealed = true;
        using (BoltReadTransaction transaction = BeginRead())
        {
            transaction.VisitPages((id, pages) =>
            {
                for (ulong page = id; page < id + pages; page++)
                {
                    if (used[(int)page])
                    {
                        throw Damaged(page, "the page is used in two places");
                    }

                    used[(int)page] = true;
                }

                isSealed &= !_checksums.IsUnsealed(id);
            }, leaves);
        }

        _free.AddUnmarked(used);

        // Quorate stores no list of free pages, and the next commit's meta page says so. If another program has stored one, the
        // pages of that list count as free now, because the tree does not reach them.
        _meta = _meta with { FreeList = BoltMeta.NoFreeList, IsSealed = isSealed, FreeCount = _free.Count };
        _checksums.AreComplete = isSealed;
    }
}
