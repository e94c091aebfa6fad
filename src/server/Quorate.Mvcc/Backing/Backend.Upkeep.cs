using Quorate.Mvcc.Indexing;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;

namespace Quorate.Mvcc.Backing;

/// <summary>Maintenance: checking and copying pages, returning free space, and storing the key index.</summary>
internal sealed partial class Backend
{
    /// <summary>The number of pages that a step of a defragmentation moves. This takes a few milliseconds.</summary>
    public const int PagesInStep = 512;

    /// <summary>
    /// Whether <see cref="ContinueStoringIndex"/> has work to do: a new stored index is incomplete, or was abandoned and must be
    /// deleted.
    /// </summary>
    public bool IsStoringIndex => _indexFiles is { IsWriting: true };

    /// <summary>
    /// Releases the pages that the last commit has freed, so that they no longer count in <see cref="SizeInUse"/>. Pages that a
    /// reader still uses are not released.
    /// </summary>
    internal void ReleasePages()
    {
        lock (_commitLock)
        {
            _database.ReleasePages();
        }
    }

    /// <summary>
    /// Starts a new round of checks, in which each page is compared with its checksum again when it is next used. If the file was
    /// deleted, writes a new one from the open file handle and returns true. The committer calls this at regular intervals.
    /// </summary>
    public bool Recheck()
    {
        lock (_commitLock)
        {
            _database.Recheck();

            // Release freed pages here too. Otherwise the space that a compaction has freed would count as used until the next
            // write, and a space alarm may prevent that write.
            _database.ReleasePages();
            if (_files.FileExists(Path))
            {
                return false;
            }

            string copy = Path + ".tmp.rescue";
            using (BoltReadTransaction source = _database.BeginCopy())
            using (IFile target = _files.Open(copy, OpenMode.Create))
            {
                long length = 0;
                target.SetLength(0);
                source.CopyTo(part =>
                {
                    target.Write(length, part);
                    length += part.Length;
                });
                target.Sync();
            }

            _database.ReplaceFile(copy);
            Reopen();
            return true;
        }
    }

    /// <summary>Whether the file has so much free space that the caller should use <see cref="Shrink"/>.</summary>
    public bool ShouldShrink
    {
        get
        {
            lock (_commitLock)
            {
                return _shrinker.IsWorthwhile();
            }
        }
    }

    /// <summary>
    /// Returns some free space of the file to the file system, in a short commit that changes no content. Returns false if there
    /// is nothing left to do. The committer calls it between two commits.
    /// </summary>
    /// <param name="pages">The maximum number of pages to move.</param>
    /// <param name="thoroughly">
    /// True to fill up sparse pages first and to continue until hardly any space is free, as a defragmentation does
    /// (spec 05 §12.3).
    /// </param>
    public bool Shrink(int pages, bool thoroughly)
    {
        lock (_commitLock)
        {
            if (thoroughly && _database.IsSearching)
            {
                // The search for free pages that began when the database was opened is not finished. Continue it first, because a
                // defragmentation must know all free pages.
                _database.SearchStep(pages);
                return true;
            }

            if (!(thoroughly ? _shrinker.StepThoroughly(pages) : _shrinker.Step(pages)))
            {
                return false;
            }

            lock (_viewLock)
            {
                // The pages that were moved become free once no reader uses the previous state, so publish the new one.
                Publish(BackendView.Open(_database.BeginRead(), _view.Committing, _view.Current));
            }

            return true;
        }
    }

    /// <summary>
    /// Whether some pages have not been checked since the database was opened. That check is also the search for free pages. So
    /// until <see cref="CheckPages"/> has checked them all, space that was free when the database was opened is not reused.
    /// </summary>
    public bool HasUncheckedPages => Volatile.Read(ref _database).IsSearching;

    /// <summary>
    /// Checks about this many more of the pages that were not checked since the database was opened (see
    /// <c>HasUncheckedPages</c>). It waits for a running commit.
    /// </summary>
    /// <exception cref="BoltException">A page is damaged.</exception>
    public void CheckPages(int pages)
    {
        lock (_commitLock)
        {
            _database.SearchStep(pages);
        }
    }

    /// <summary>Returns all free space to the file system, while reads, writes and commits continue.</summary>
    public void Defragment()
    {
        while (Shrink(PagesInStep, thoroughly: true))
        {
        }
    }

    /// <summary>
    /// Whether the next start would have to read so much that a new stored index is worth writing. Only the applier may call it.
    /// </summary>
    /// <param name="least">If a start would have to read fewer bytes than this, no new index is needed.</param>
    /// <param name="isLast">
    /// True when the member stops: a new index is then needed at an eighth of the bytes that are required otherwise.
    /// </param>
    public bool NeedsStoredIndex(long least, bool isLast = false) =>
        _indexFiles?.IsWorthwhile(Size, least, isLast ? 8 : 1) ?? false;

    /// <summary>
    /// Whether the stored index is from before a revision, and no newer one is being written. A compaction at that revision may
    /// then invalidate it, so that the next start reads all rows. Only the applier may call it.
    /// </summary>
    public bool IsStoredIndexOlderThan(long revision) => _indexFiles?.IsOlderThan(revision) ?? false;

    /// <summary>
    /// Writes the next part of a stored index. Returns false if there is nothing left to do. The committer calls it, and so does
    /// <c>Keyspace.StoreIndex</c> when the member stops.
    /// </summary>
    /// <exception cref="IOException">Writing failed and was given up. The previous stored index is still valid.</exception>
    public bool ContinueStoringIndex() => _indexFiles?.Step() ?? false;

    /// <summary>
    /// Deletes the stored index of a database, so that the next start checks every page before it uses any: for use after damage
    /// was found. Returns false if there was none.
    /// </summary>
    /// <param name="path">The path of the stored index, as for <see cref="Open"/>.</param>
    public static bool DeleteStoredIndex(IFileSystem files, string path) => StoredIndexFiles.Forget(files, path);

    /// <summary>
    /// Begins a copy of the database that also picks up the pages which later commits write, so that it needs no long read
    /// transaction. The caller reads each part from a fresh transaction of <see cref="BeginRead"/>.
    /// </summary>
    public IncrementalCopy BeginIncrementalCopy()
    {
        lock (_commitLock)
        {
            return new IncrementalCopy(_database);
        }
    }

    /// <summary>Begins a read transaction on the committed state, without waiting for a commit.</summary>
    /// <exception cref="ObjectDisposedException">The member has stopped.</exception>
    public BoltReadTransaction BeginRead()
    {
        lock (_viewLock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return _database.BeginRead();
        }
    }

    internal void BeginStoringIndex(long revision, KeyIndex index, Func<ReadOnlySpan<byte>, long> leaseOf) =>
        _indexFiles?.Begin(revision, index, leaseOf);

    /// <summary>
    /// Hands over the stored index that was loaded when the database was opened. Returns null if the index must be built from all
    /// rows, and at every later call.
    /// </summary>
    internal StoredIndexReader? DetachStoredIndex() => _indexFiles?.DetachStored();

    /// <summary>
    /// Counts a row that the start had to read because it is newer than the stored index. The more such rows there are, the
    /// sooner <see cref="NeedsStoredIndex"/> asks for a new index.
    /// </summary>
    internal void CountReadRow(int length) => _indexFiles?.AddRow(length);
}
