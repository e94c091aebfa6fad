using Quorate.Storage.Files;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Storage.Bolt;

/// <summary>
/// A database in a single file in bbolt's format (spec 05 §4): sorted buckets of keys and values, stored as copy-on-write
/// B+trees. There is one writer. Readers never block; each sees the state at its start. Pages are never changed in place: a
/// commit first makes the new pages durable, then the meta page that refers to them.
/// </summary>
/// <remarks>
/// One thread writes; readers run on any thread. <c>_readersLock</c> guards the list of readers, the mapping and the newest meta
/// page, so a new reader always gets a mapping that covers its state. Only the writing thread uses the free pages. The sizes
/// are published as volatile values for statistics.
/// </remarks>
internal sealed unsafe partial class BoltDatabase : IDisposable
{
    /// <summary>
    /// After a write of at least this many bytes, the system is asked to start flushing it at once, while the commit is still
    /// being encoded. That leaves less for the final sync.
    /// </summary>
    private const int EarlyWriteback = 128 * 1024;

    private readonly IFileSystem _files;
    private readonly IFile _file;
    private readonly BoltOptions _options;
    private readonly Lock _readersLock = new();
    private readonly SortedDictionary<ulong, (int Count, ulong HighWater)> _readers = [];
    private readonly FreePages _free = new();
    private readonly PageChecksums _checksums = new();
    private readonly PageReuseCheck? _reuse;

    /// <summary>Outgrown mappings of the file, oldest first, each with the first transaction that does not use it.</summary>
    private readonly Queue<(IFileMapping Mapping, ulong Until)> _oldMappings = [];

    private FreePageSearch? _search;
    private IFileMapping _mapping;
    private BoltMeta _meta;
    private long _fileLength;
    private bool _isWriting;
    private bool _hasFailed;
    private bool _closesWhenUnused;

    /// <summary>The path to which <c>ReplaceFile</c> has moved this file, as only Windows requires; otherwise null.</summary>
    private string? _replacedPath;

    private BoltDatabase(IFileSystem files, IFile file, BoltOptions options)
    {
        _files = files;
        _file = file;
        _options = options;
        _reuse = options.ChecksAllInvariants ? new() : null;
        _meta = BoltFileSetup.ReadMeta(file);
        Pending = new PendingFreePages(_meta.Transaction, OpenStates);
        PageSize = _meta.PageSize;
        Reader = new CheckedPageReader(file, PageSize, _checksums, options);
        _fileLength = file.Length;
        long needed = (long)_meta.HighWater * PageSize;
        if (_fileLength < needed)
        {
            throw new BoltException(
                $"{Path}: the file has {_fileLength} bytes, its {_meta.HighWater} pages need {needed}: it was truncated");
        }

        _checksums.AreComplete = _meta.IsSealed;
        _checksums.Grow(_fileLength / PageSize);
        _mapping = Map(needed, options.ReadOnly ? needed : Math.Max(options.InitialMapSize, _fileLength));
    }

    /// <summary>Raised on the writing thread when a commit is durable, before any reader can see it.</summary>
    internal event Action<PageChanges>? Committing;

    public string Path => _file.Path;

    /// <summary>The size of a page in bytes.</summary>
    public int PageSize { get; }

    /// <summary>
    /// The size of the newest state in bytes, up to its high-water mark. etcd reports this size, not the file's length
    /// (spec 05 §12.4).
    /// </summary>
    public long Size => (long)Volatile.Read(ref _highWater) * PageSize;

    /// <summary>The part of <see cref="Size"/> that is not free, in bytes.</summary>
    public long SizeInUse => Size - ((long)Volatile.Read(ref _freeCount) * PageSize);

    /// <summary>
    /// The bytes that the newest state needs. Unlike <see cref="SizeInUse"/>, it leaves out pages that only older readers keep.
    /// </summary>
    public long DataSize => (long)Volatile.Read(ref _dataCount) * PageSize;

    private ulong _highWater;
    private ulong _freeCount;
    private ulong _dataCount;

    /// <summary>
    /// The number of pages that are free according to the meta page, but cannot be reused until <c>_search</c> has found them.
    /// </summary>
    private ulong _unfoundCount;

    /// <summary>The high-water mark in the older meta page; null until the first commit since the opening.</summary>
    private ulong? _previousHighWater;

    /// <summary>Whether the last <c>Truncate</c> left some surplus. That rest is then cut off too, however small it is.</summary>
    private bool _isTruncating;

    /// <summary>The <see cref="BoltWriteTransaction.StoredIndexId"/> of the newest state.</summary>
    public UInt128 StoredIndexId => _meta.StoredIndexId;

    /// <summary>
    /// Whether the root page, which every commit writes anew, has a checksum of Quorate's. That page must have been read.
    /// </summary>
    public bool HasSealedRoot => !_checksums.IsUnsealed(_meta.Root);

    /// <summary>Whether new pages get a checksum; see <see cref="BoltOptions.KeepsUnsealed"/>.</summary>
    internal bool SealsPages { get; private set; }

    /// <summary>
    /// Whether some pages have not been checked since the database was opened. Until <see cref="SearchStep"/> has checked them
    /// all, pages that were free when the database was opened are not reused.
    /// </summary>
    public bool IsSearching => Volatile.Read(ref _search) is not null;

    /// <summary>The <c>UnusedEnd</c> that <see cref="Truncate"/> may cut off; 0 if mapped files cannot be shortened.</summary>
    internal long Surplus => _files.CanChangeMappedFiles ? UnusedEnd : 0;

    /// <summary>
    /// The bytes at the end of the file that no state needs, less one growth step. It is 0 if they are too few to be cut off,
    /// before the first commit since the opening, and after a failed commit.
    /// </summary>
    private long UnusedEnd
    {
        get
        {
            if (_previousHighWater is not { } highWater || _hasFailed)
            {
                return 0;
            }

            lock (_readersLock)
            {
                highWater = Math.Max(highWater, _meta.HighWater);
                foreach ((_, ulong ofReader) in _readers.Values)
                {
                    highWater = Math.Max(highWater, ofReader);
                }
            }

            long surplus = _fileLength - ((long)highWater * PageSize) - GrowthStep;
            return surplus > (_isTruncating ? 0 : GrowthStep) ? surplus : 0;
        }
    }

    /// <summary>
    /// Whether the older meta page describes a much larger file. Only the next commit lets that end be cut off.
    /// </summary>
    internal bool HasJustShrunk => _previousHighWater > _meta.HighWater + (ulong)(2 * GrowthStep / PageSize);

    internal bool IsDiskFull => _files is DiskFullRetryFileSystem { Space.HasSpace: false };

    private long GrowthStep => DiskFullRetryFileSystem.IsLow(_files) ? 256 * 1024 : _options.GrowthStep;

    internal byte* Mapping => _mapping.Pointer;

    internal long MapSize => _mapping.Length;

    internal FreePages FreePages => _free;

    internal PendingFreePages Pending { get; }

    /// <summary>The bytes that only readers of older states keep. Any thread may read it.</summary>
    internal long HeldSize => (long)Pending.CountHeld() * PageSize;

    internal ulong FreeCount => _free.Count + _unfoundCount;

    internal PageChecksums Checksums => _checksums;

    internal CheckedPageReader Reader { get; }

    /// <summary>The number of open read transactions.</summary>
    public int OpenReads
    {
        get
        {
            lock (_readersLock)
            {
                return _readers.Values.Sum(reader => reader.Count);
            }
        }
    }

    /// <summary>Begins a read transaction on the newest committed state, which it sees unchanged until it ends.</summary>
    public BoltReadTransaction BeginRead()
    {
        lock (_readersLock)
        {
            _readers[_meta.Transaction] = (_readers.GetValueOrDefault(_meta.Transaction).Count + 1, _meta.HighWater);
            return new BoltReadTransaction(this, _mapping.Pointer, _meta);
        }
    }

    /// <summary>
    /// Begins a read transaction for copying the whole newest committed state. Unlike <see cref="BeginRead"/>, it must not be
    /// called while a write transaction is open.
    /// </summary>
    public BoltReadTransaction BeginCopy()
    {
        BoltReadTransaction transaction = BeginRead();

        // While the search for free pages is still running, the transaction must find the used pages from the tree.
        transaction.UsedPages = _search is null ? _free.FindUsed(transaction.HighWater, Pending) : null;
        return transaction;
    }

    /// <summary>
    /// Begins the write transaction; only one can be open at a time. It ends with <see cref="BoltWriteTransaction.Commit"/> or
    /// when it is disposed.
    /// </summary>
    public BoltWriteTransaction BeginWrite()
    {
        if (_options.ReadOnly || _isWriting)
        {
            throw new InvalidOperationException(_options.ReadOnly
                ? "the database is open for reading only"
                : "a write transaction is open already");
        }

        if (_hasFailed)
        {
            throw new BoltException(
                $"{Path}: an earlier commit failed, and what the disk has of it is not known: open the database again");
        }

        if (_file.Length < _fileLength)
        {
            throw new BoltException(
                $"{Path}: the file has {_file.Length} bytes, {_fileLength} expected: another process truncated it");
        }

        _isWriting = true;
        ReleasePages();
        return new BoltWriteTransaction(this, _meta);
    }

    /// <summary>Frees the pages that no reader needs any longer. Only the writing thread may call it.</summary>
    internal void ReleasePages()
    {
        ulong oldest = OpenStates().FirstOrDefault(_meta.Transaction);
        while (_oldMappings.TryPeek(out var old) && old.Until <= oldest)
        {
            _oldMappings.Dequeue().Mapping.Dispose();
        }

        _free.Add(Pending.TakeReleased());
        Publish();
    }

    /// <summary>Closes the database as soon as its last reader has ended. Nothing may be written after this call.</summary>
    public void DisposeWhenUnused()
    {
        lock (_readersLock)
        {
            _closesWhenUnused = true;
            if (_readers.Count > 0)
            {
                return;
            }
        }

        Dispose();
    }

    public void Dispose()
    {
        _mapping.Dispose();
        foreach ((IFileMapping mapping, _) in _oldMappings)
        {
            mapping.Dispose();
        }

        try
        {
            // Windows cannot shorten or delete a mapped file, so that was put off until the mappings were closed.
            if (_replacedPath is not null)
            {
                _file.Dispose();
                _files.Delete(_replacedPath);
            }
            else if (!_files.CanChangeMappedFiles && UnusedEnd is > 0 and long unused)
            {
                _fileLength -= unused;
                _file.SetLength(_fileLength);
            }
        }
        catch (IOException)
        {
            // This failure only wastes disk space, which the next start or stop tries again to return.
        }
        finally
        {
            _file.Dispose();
        }
    }

    /// <summary>Durably gives another file the name of this one. Readers keep this file; nothing more may be written.</summary>
    /// <remarks>
    /// Windows cannot replace a mapped file, so there this one is renamed first. A crash may then leave no database, but the
    /// other file is still at its path, and a member that starts installs it again.
    /// </remarks>
    internal void ReplaceFile(string path)
    {
        string? aside = null;
        if (!_files.CanChangeMappedFiles && _files.FileExists(Path))
        {
            // The name is unique because several old files can have readers. A starting member deletes such files.
            aside = $"{Path}.tmp.old.{Guid.NewGuid():n}";
            _files.Move(Path, aside);
        }

        _files.Move(path, Path);
        _files.SyncDirectory(DurableDirectories.ParentOf(Path));
        _replacedPath = aside;
    }

    /// <summary>
    /// Continues the search for free pages (see <see cref="IsSearching"/>) by checking about <paramref name="pages"/> pages in
    /// use. Only the writing thread may call it, between two transactions.
    /// </summary>
    /// <exception cref="BoltException">A page is damaged.</exception>
    public void SearchStep(int pages)
    {
        if (_search is not { } search || search.Step(pages))
        {
            return;
        }

        search.AddTo(_free);
        _unfoundCount = 0;
        lock (_readersLock)
        {
            // Leave _checksums.AreComplete until the next opening: readers of older states may need pages without a checksum.
            _meta = _meta with { IsSealed = search.IsSealed, FreeCount = _free.Count + (ulong)Pending.Count };
        }

        Volatile.Write(ref _search, null);
        Publish();
    }

    /// <summary>Frees the pages that a commit has replaced. They are reused once no older reader needs them.</summary>
    internal void Free(ulong transaction, List<ulong> pages)
    {
        Require(transaction == _meta.Transaction, "pages would be freed while new readers can still reach them");
        _reuse?.Free(transaction, pages);
        _search?.Exclude(pages);
        Pending.Add(transaction, pages);
    }

    internal void EndRead(ulong transaction)
    {
        lock (_readersLock)
        {
            (int count, ulong highWater) = _readers[transaction];
            if (count == 1)
            {
                _readers.Remove(transaction);
            }
            else
            {
                _readers[transaction] = (count - 1, highWater);
            }

            if (!_closesWhenUnused || _readers.Count > 0)
            {
                return;
            }
        }

        Dispose();
    }

    /// <summary>Marks the write transaction as ended, so that the next one may begin.</summary>
    /// <param name="hasFailed">
    /// True if the commit failed halfway. It is then unknown what the disk contains, so the database refuses further writes.
    /// </param>
    internal void EndWrite(bool hasFailed = false)
    {
        _isWriting = false;
        _hasFailed |= hasFailed;
    }

    /// <summary>Writes consecutive pages for the next commit, and extends the file if they lie beyond its end.</summary>
    internal void WritePages(ulong first, ReadOnlySpan<byte> pages)
    {
        _reuse?.Write(_meta.Transaction + 1, first, pages.Length / PageSize, OpenStates());
        long offset = (long)first * PageSize;
        if (offset + pages.Length > _fileLength)
        {
            long length = offset + pages.Length + GrowthStep;
            _file.SetLength(length);
            _fileLength = length;
            _checksums.Grow(length / PageSize);
        }

        _file.Write(offset, pages);
        if (pages.Length >= EarlyWriteback && !_options.UnsafeNoSync)
        {
            _file.StartWriteback(offset, pages.Length);
        }

        Pending.MarkWritten(_meta.Transaction + 1, (int)first, pages.Length / PageSize);
        _checksums.Forget(first, pages.Length / PageSize);
    }

    /// <summary>
    /// Makes the written pages durable, and then the meta page that refers to them (spec 05 §4.8). Without the first sync, a
    /// crash could leave a valid meta page that refers to unwritten pages. The two meta pages alternate, so a torn write of this
    /// one leaves the other, whose state this commit has not overwritten.
    /// </summary>
    internal void Commit(BoltMeta next, PageChanges changes)
    {
        Require(next.Transaction == _meta.Transaction + 1, "the meta pages would not alternate");
        long needed = (long)next.HighWater * PageSize;
        Sync();

        var meta = new byte[PageSize];
        ulong place = next.Transaction % 2;
        next.WritePage(meta, place);
        _file.Write((long)place * PageSize, meta);
        Sync();
        if (needed > _mapping.Length)
        {
            // Readers continue to use the mapping that they started with.
            IFileMapping larger = Map(needed, 2 * needed);
            _oldMappings.Enqueue((_mapping, next.Transaction));
            lock (_readersLock)
            {
                _mapping = larger;
            }
        }

        Committing?.Invoke(changes);
        _previousHighWater = _meta.HighWater;
        lock (_readersLock)
        {
            _meta = next;
        }

        Publish();
        Truncate();
    }

    /// <summary>
    /// Cuts up to 1 MiB of <see cref="Surplus"/> off the end of the file, and returns false if there is no surplus. The states of
    /// both meta pages and of all open readers stay in the file. Only the writing thread may call it.
    /// </summary>
    internal bool Truncate()
    {
        long surplus = Surplus;
        _isTruncating = surplus > GradualFileDeleter.Piece;
        if (surplus == 0)
        {
            return false;
        }

        long length = _fileLength - Math.Min(surplus, GradualFileDeleter.Piece);
        _file.SetLength(length);
        _fileLength = length;
        return true;
    }

    /// <summary>
    /// Maps the file with room to grow. If the address space is limited (ulimit -v), the room takes at most a quarter of what is
    /// left, because threads and buffers need it too.
    /// </summary>
    private IFileMapping Map(long needed, long wanted)
    {
        wanted = Math.Min(wanted, needed + (Math.Max(_options.AddressSpaceLeft() - needed, 0) / 4));
        try
        {
            return _file.Map(wanted);
        }
        catch (IOException) when (wanted > needed)
        {
            return Map(needed, needed + ((wanted - needed) / 8));
        }
    }

    private ulong[] OpenStates()
    {
        lock (_readersLock)
        {
            return [.. _readers.Keys];
        }
    }

    private void Publish()
    {
        Volatile.Write(ref _dataCount, _meta.HighWater - Math.Min(_meta.FreeCount, _meta.HighWater));
        Volatile.Write(ref _freeCount, FreeCount);
        Volatile.Write(ref _highWater, _meta.HighWater);
    }

    private void Sync()
    {
        if (!_options.UnsafeNoSync)
        {
            _file.Sync();
        }
    }
}
