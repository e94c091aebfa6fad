namespace Quorate.Storage.Files;

/// <summary>
/// Keeps a member working on a disk that fills up. While free space is low, the log shrinks, and a reserve file takes a part of
/// what that frees. A write that finds the disk full gets its space from the reserve, or else waits. It is thread-safe.
/// </summary>
/// <remarks>
/// The free space that a file system reports can be wrong: root may use more, and some file systems compress. So that figure only
/// guides precautions, such as setting <see cref="IsLow"/> and refusing very large deletions. <see cref="IsFull"/> becomes true
/// only after a write has really failed for lack of space.
/// </remarks>
internal sealed class DiskSpaceReserve
{
    /// <summary>
    /// The name of the reserve file. Go etcd and earlier releases take it for a temporary file and delete it, so it does not
    /// waste space after a switch to them.
    /// </summary>
    public const string ReserveName = "db.tmp.reserve";

    /// <summary>
    /// With fewer free bytes than this, the disk counts as nearly full: the member builds up its reserve file and keeps its log
    /// short.
    /// </summary>
    public const long LowMark = 256L << 20;

    /// <summary>
    /// A write that finds the disk full frees this many bytes of the reserve at a time. The amount is small, because another
    /// program may take whatever the write does not use.
    /// </summary>
    public const int Portion = 64 * 1024;

    /// <summary>
    /// Space that the member frees is moved into the reserve in steps of this many bytes. Between freeing and reserving, another
    /// program may take the space, and small steps limit that loss.
    /// </summary>
    public const int Step = 4 * Portion;

    /// <summary>
    /// The disk stops counting as low when this many bytes are free. That is enough for the log to return to its usual size
    /// without making the space low again.
    /// </summary>
    private const long HighMark = 1L << 30;

    private const long LeastReserve = 32L << 20;
    private const long MostReserve = 96L << 20;

    /// <summary>
    /// The bytes of the reserve that are kept for the log and for small commits. They are never lent to a temporary file.
    /// </summary>
    private const long CoreReserve = 8L << 20;

    /// <summary><c>Update</c> grows the reserve by at most this many bytes at a time.</summary>
    private const int Piece = 1 << 20;

    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly string _logDirectory;
    private readonly string _path;
    private readonly Lock _lock = new();
    private readonly PendingWriteDiskSpace _claims = new();
    private long _free = long.MaxValue;
    private long _freeForDatabase = long.MaxValue;
    private long _size;
    private long _reserved;
    private long _target = LeastReserve;
    private long _freePages;
    private volatile bool _isLow;
    private volatile bool _needsSpace;
    private volatile bool _hasRunOut;

    /// <summary>
    /// Whether the log has kept a large preallocated segment (see <c>TryKeep</c>) whose space will refill the reserve when the
    /// log releases it. It stays false with <c>KeepsOldLog</c>, because segments are then never deleted.
    /// </summary>
    private volatile bool _expectsSegment;

    /// <param name="directory">The directory of the database. Neither it nor the log's directory has to exist yet.</param>
    public DiskSpaceReserve(IFileSystem files, string directory, string logDirectory)
    {
        (_files, _directory, _logDirectory, _path) = (files, directory, logDirectory, $"{directory}/{ReserveName}");
        Measure();
        if (files.FileExists(_path))
        {
            using IFile reserve = files.Open(_path, OpenMode.Read);
            (_reserved, _isLow) = (reserve.Length, true);
        }

        _needsSpace = _isLow;
    }

    /// <summary>Raised on the writing thread when a write has taken space from the reserve, and the disk is full.</summary>
    public event Action? Filled;

    public DiskFullRetry Wait { get; } = new();

    /// <summary>Whether old segments of the log must stay even if space is low, because --max-wals is 0 (unlimited).</summary>
    public bool KeepsOldLog { get; init; }

    /// <summary>
    /// Whether the log is certainly on the same disk as the reserve, which is assumed if the directories of the log and the
    /// database have the same parent. If the log is on another disk, the preallocated space of its segment is its only reserve.
    /// </summary>
    public bool CoversLog => DurableDirectories.ParentOf(_logDirectory) == DurableDirectories.ParentOf(_directory);

    /// <summary>The free bytes that were last reported, on the fuller one of the disks of the database and the log.</summary>
    public long Free => Volatile.Read(ref _free);

    /// <summary>The free bytes that were last reported for the disk of the database.</summary>
    public long FreeForDatabase => Volatile.Read(ref _freeForDatabase);

    public bool IsNearlyFull => Free < LowMark;

    /// <summary>
    /// Whether the member should use as little space as it can. It becomes true when the disk is nearly full, when a write finds
    /// it full, or when a reserve file exists at the start. It stays true until <c>Update</c> finds <c>HighMark</c> bytes free.
    /// </summary>
    public bool IsLow => _isLow;

    /// <summary>
    /// Whether the disk counts as full: a write has run out of space, and less than three quarters of the reserve's target size
    /// is left. What is left then is needed for writes in flight, deletions and compactions. While a segment of the log is
    /// expected to refill the reserve, the disk counts as full only once nothing is left.
    /// </summary>
    public bool IsFull => _hasRunOut && Left < Volatile.Read(ref _target) / 4 * 3 && !(_expectsSegment && Left > 0);

    /// <summary>
    /// Whether the disk is clearly not full: either there is no known shortage, or the space in <c>Left</c> is at least the
    /// reserve's target size.
    /// </summary>
    public bool HasSpace => !_needsSpace || Left >= Volatile.Read(ref _target);

    /// <summary>
    /// The bytes of the reserve that may be lent to a temporary file, such as a database received from the leader. That space
    /// comes back when the old database is deleted.
    /// </summary>
    public long Lendable => Math.Max(0, Volatile.Read(ref _reserved) - CoreReserve);

    /// <summary>
    /// The bytes that commits can still use: the lendable part of the reserve, the free pages of the database, and the free space
    /// of the disk. The last does not count during a shortage, when a failed write may have shown it to be wrong.
    /// </summary>
    public long Spare =>
        Lendable + Volatile.Read(ref _freePages) + (_needsSpace ? 0 : Math.Min(FreeForDatabase, long.MaxValue / 2));

    /// <summary>
    /// The free bytes that this member reports to its peers. It is 0 only while writes wait for space. Apart from that, it is
    /// <see cref="Spare"/>, but at least 1, if the disk is nearly full or full, and null if the disk is neither.
    /// </summary>
    public long? Announced => this switch
    {
        { Wait.Reason: not null } => 0,
        { IsNearlyFull: true } or { IsFull: true } => Math.Max(Spare, 1),
        _ => null,
    };

    /// <summary>
    /// Whether a deletion might not find enough space: there is a known shortage, or <see cref="Spare"/> is less than the size of
    /// the database. A tombstone is no larger than the row that it deletes, so no deletion needs more than that size.
    /// </summary>
    public bool IsTight => _needsSpace || Spare < Volatile.Read(ref _size);

    /// <summary>
    /// Whether at least 256 KiB are free or in a reserve that the log can use, so that a few small writes will succeed.
    /// </summary>
    public bool HasSomeSpace => Math.Max(Free, CoversLog ? Volatile.Read(ref _reserved) : 0) >= 4 * Portion;

    /// <summary>
    /// The bytes that remain for writes: the reserve, plus the free pages of the database. Free pages count only up to the size
    /// of the reserve, because the log cannot use them, and they may be too scattered for a large value.
    /// </summary>
    private long Left => Volatile.Read(ref _reserved) + Math.Min(Volatile.Read(ref _reserved), Volatile.Read(ref _freePages));

    private bool IsScarce => _needsSpace || Free < LeastReserve;

    /// <summary>
    /// The maximum size of the reserve in bytes. While less than <c>LeastReserve</c> is free on the disk, it is above the target,
    /// so that the reserve keeps more of what the member frees. Space that is given up there may be taken by another program for
    /// good.
    /// </summary>
    private long Ceiling => _target + (Free < LeastReserve ? LeastReserve : 0);

    /// <summary>Measures the free space, and resizes or deletes the reserve. Only one thread may call it.</summary>
    /// <param name="size">The size of the database in bytes.</param>
    /// <param name="freePages">The bytes of the database that its next commit can reuse.</param>
    /// <param name="isCommitted">Whether a commit has just ended, or there is nothing to commit.</param>
    public void Update(long size, long freePages, bool isCommitted = true)
    {
        Volatile.Write(ref _target, Math.Clamp(size / 2 / Piece * Piece, LeastReserve, MostReserve));
        Volatile.Write(ref _freePages, freePages);
        Volatile.Write(ref _size, size);
        Measure();
        if (isCommitted)
        {
            _claims.Settle();
        }

        try
        {
            if (_isLow && Free >= HighMark)
            {
                DeleteReserve();
            }

            while (_isLow && TryResize())
            {
            }
        }
        catch (IOException error)
        {
            // Only a full disk matters here. If the disk is broken, writes to the member's other files will report that.
            _needsSpace = FileErrors.IsDiskFull(error);
        }
    }

    /// <summary>
    /// Frees a portion of the reserve for a write that has found the disk full. If the reserve is empty, it waits briefly for
    /// files that are being deleted in the background. Returns whether the write should try again: false if neither can provide
    /// space, or after 200 attempts.
    /// </summary>
    /// <param name="attempt">The number of earlier calls for this write.</param>
    public bool TryRelease(int attempt)
    {
        const int MaxAttempts = 200;
        _isLow = true;
        if (!TryShrink(Portion, mustSync: attempt > 0))
        {
            return attempt < MaxAttempts && _files is LocalFileSystem && GradualFileDeleter.WaitBriefly();
        }

        if (IsFull)
        {
            Filled?.Invoke();
        }

        return attempt < MaxAttempts;
    }

    /// <summary>
    /// Like <see cref="TryRelease"/>, for a write whose failure the member survives. It frees only space that is <c>Lendable</c>.
    /// </summary>
    public bool TryLend(int attempt) => attempt < MostReserve / Piece && TryLend(Portion, mustSync: attempt > 0);

    /// <summary>Frees this many bytes of the reserve if they are <see cref="Lendable"/>.</summary>
    public bool TryLend(long bytes, bool mustSync) => bytes > 0 && Lendable >= bytes && TryShrink(bytes, mustSync);

    /// <summary>
    /// Claims space for the tombstones of a deletion, as <see cref="PendingWriteDiskSpace.TryAdd"/> does. Returns null if there
    /// is not enough.
    /// </summary>
    /// <param name="isCompacted">
    /// Whether the store has no history left to compact. Only a deletion can free space then, so claims of up to an eighth of the
    /// reserve in total, and at least 64 KiB, are allowed even without spare space.
    /// </param>
    /// <param name="spare">
    /// The bytes that may be claimed, such as the spare space of a quorum of members; null to use <c>Spare</c> of this disk.
    /// </param>
    public IDisposable? TryClaim(long bytes, bool isCompacted, long? spare = null) =>
        _claims.TryAdd(bytes, Math.Max(spare ?? Spare, isCompacted ? Math.Max(Volatile.Read(ref _reserved) / 8, Portion) : 0));

    /// <summary>
    /// Decides whether the log keeps the preallocated rest of its segment when space becomes low. While the reserve cannot be
    /// filled, another program may be taking all free space, and would take these bytes too. So the log keeps them until a write
    /// runs out of space, or until only enough remains to start a new segment.
    /// </summary>
    public bool TryKeep(long preallocated)
    {
        bool keeps = preallocated > 2 * CoreReserve && Volatile.Read(ref _reserved) < Volatile.Read(ref _target) && !_hasRunOut;
        _expectsSegment |= keeps && !KeepsOldLog;
        return keeps;
    }

    /// <summary>
    /// Records that the log has released its old segments, so that <c>IsFull</c> no longer counts on their space to refill the
    /// reserve.
    /// </summary>
    public void NoteLogReleased() => _expectsSegment = false;

    /// <summary>Runs an action that deletes files. While space is scarce, what that frees goes to the reserve.</summary>
    public void Delete(Action delete)
    {
        if (IsScarce)
        {
            GradualFileDeleter.FreeNow(delete, Reclaim);
        }
        else
        {
            delete();
        }
    }

    /// <summary>
    /// Sets a file's length. While space is scarce, the file shrinks in steps, and what each step frees goes to the reserve.
    /// </summary>
    public void SetLength(IFile file, long length)
    {
        for (long end = IsScarce ? file.Length : 0; end > length && IsScarce; end -= Step)
        {
            Reclaim(() => file.SetLength(Math.Max(end - Step, length)));
        }

        file.SetLength(length);
    }

    /// <summary>Runs an action that frees space, and fills the reserve from that before another program takes it.</summary>
    private void Reclaim(Action free)
    {
        lock (_lock)
        {
            Measure();
            long before = FreeForDatabase, most = Ceiling;
            free();
            Measure();
            try
            {
                Grow(Math.Min(FreeForDatabase - before, most - _reserved), margin: 0);
            }
            catch (IOException)
            {
                // The next call of Update tries again to fill the reserve.
            }
        }
    }

    private void Measure()
    {
        try
        {
            Volatile.Write(ref _freeForDatabase, FreeAt(_directory));
            Volatile.Write(ref _free, Math.Min(FreeForDatabase, FreeAt(_logDirectory)));
            _isLow |= IsNearlyFull;
        }
        catch (IOException)
        {
            // The free space cannot be measured at present, so keep the previous figures.
        }
    }

    private long FreeAt(string path)
    {
        try
        {
            return _files.FreeSpace(path);
        }
        catch (IOException) when (DurableDirectories.ParentOf(path) != path)
        {
            return FreeAt(DurableDirectories.ParentOf(path));
        }
    }

    private void DeleteReserve()
    {
        lock (_lock)
        {
            if (_files.FileExists(_path))
            {
                _files.Delete(_path);
            }

            Volatile.Write(ref _reserved, 0);
            _isLow = _needsSpace = _hasRunOut = false;
        }
    }

    /// <summary>
    /// If the reserve file is below its target size, grows it by one piece and returns true. If it has reached that size, trims
    /// it to at most <c>Ceiling</c>, records that the shortage is over, and returns false. Throws if the disk is full.
    /// </summary>
    private bool TryResize()
    {
        lock (_lock)
        {
            if (_reserved < _target)
            {
                // Leave a margin free, so that other programs can still write small files.
                Grow(Math.Min(Piece, _target - _reserved), margin: Piece);
                return true;
            }

            if (_reserved > Ceiling)
            {
                using IFile reserve = _files.Open(_path, OpenMode.Create);
                Volatile.Write(ref _reserved, Math.Min(reserve.Length, Ceiling));
                reserve.SetLength(_reserved);
            }

            _needsSpace = _hasRunOut = false;
            return false;
        }
    }

    /// <summary>
    /// Extends the reserve file by <paramref name="bytes"/>. It writes <paramref name="margin"/> more bytes and gives those back,
    /// so that this much stays free on the disk. Throws if the disk is full, but keeps what it has gained.
    /// </summary>
    private void Grow(long bytes, int margin)
    {
        if (bytes <= 0)
        {
            return;
        }

        using IFile reserve = _files.Open(_path, OpenMode.Create);
        long start = reserve.Length, end = start + bytes + margin, written = start;
        try
        {
            // Write random bytes to occupy the space. Not every file system can preallocate, and some compress zeros.
            Span<byte> noise = stackalloc byte[Portion];
            while (written < end)
            {
                Span<byte> part = noise[..(int)Math.Min(Portion, end - written)];
                Random.Shared.NextBytes(part);
                reserve.Write(written, part);
                written += part.Length;
            }
        }
        finally
        {
            Volatile.Write(ref _reserved, Math.Max(written - margin, start));
            reserve.SetLength(_reserved);
        }
    }

    private bool TryShrink(long bytes, bool mustSync)
    {
        lock (_lock)
        {
            _needsSpace = _hasRunOut = true;
            if (_reserved == 0 || !_files.FileExists(_path))
            {
                return false;
            }

            using IFile reserve = _files.Open(_path, OpenMode.ReadWrite);
            Volatile.Write(ref _reserved, Math.Max(reserve.Length - bytes, 0));
            reserve.SetLength(_reserved);
            if (mustSync)
            {
                // A file system that copies on write frees the space only with its next commit.
                reserve.Sync();
            }

            return true;
        }
    }
}
