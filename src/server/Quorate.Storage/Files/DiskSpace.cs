namespace Quorate.Storage.Files;

/// <summary>
/// Keeps a member working on a disk that fills up. While free space is low, the log shrinks, and a reserve file takes a part of
/// what that frees. A write that finds the disk full gets its space from the reserve, or else waits. It is thread-safe.
/// </summary>
/// <remarks>
/// The free space that a file system reports can be false: root may use more, and some file systems compress. So it decides only
/// <see cref="IsLow"/>, and refuses only huge deletions. <see cref="IsFull"/> needs a write that has really failed.
/// </remarks>
internal sealed class DiskSpace
{
    /// <summary>The name of the reserve. Go etcd and earlier releases delete it as a temporary file.</summary>
    public const string ReserveName = "db.tmp.reserve";

    /// <summary>Free space below this number of bytes is low.</summary>
    public const long LowMark = 256L << 20;

    /// <summary>A write takes this many bytes from the reserve at a time. Another program may get what it leaves over.</summary>
    public const int Portion = 64 * 1024;

    /// <summary>Space moves to the reserve in steps of this many bytes: another program may win the race for each.</summary>
    public const int Step = 4 * Portion;

    /// <summary>From this number of free bytes on, a log of the usual size does not make the space low again.</summary>
    private const long HighMark = 1L << 30;

    private const long LeastReserve = 32L << 20;
    private const long MostReserve = 96L << 20;

    /// <summary>The part of the reserve that is only for the log and small commits.</summary>
    private const long CoreReserve = 8L << 20;

    /// <summary>The reserve grows by this many bytes at a time.</summary>
    private const int Piece = 1 << 20;

    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly string _logDirectory;
    private readonly string _path;
    private readonly Lock _lock = new();
    private readonly SpaceClaims _claims = new();
    private long _free = long.MaxValue;
    private long _freeForDatabase = long.MaxValue;
    private long _size;
    private long _reserved;
    private long _target = LeastReserve;
    private long _freePages;
    private volatile bool _isLow;
    private volatile bool _needsSpace;
    private volatile bool _hasRunOut;

    /// <summary>Whether the log has kept a large segment, whose space will fill the reserve.</summary>
    private volatile bool _expectsSegment;

    /// <param name="directory">The directory of the database. It need not exist yet, nor does that of the log.</param>
    public DiskSpace(IFileSystem files, string directory, string logDirectory)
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

    public SpaceWait Wait { get; } = new();

    /// <summary>Whether old files of the log must stay even if space is low.</summary>
    public bool KeepsOldLog { get; init; }

    /// <summary>Whether the log is surely on the disk of the reserve. Elsewhere its preallocation is its only reserve.</summary>
    public bool CoversLog => DurableDirectories.ParentOf(_logDirectory) == DurableDirectories.ParentOf(_directory);

    /// <summary>The free bytes that were last reported, on the fuller one of the disks of the database and the log.</summary>
    public long Free => Volatile.Read(ref _free);

    /// <summary>The same on the disk of the database alone.</summary>
    public long FreeForDatabase => Volatile.Read(ref _freeForDatabase);

    public bool IsNearlyFull => Free < LowMark;

    /// <summary>Whether the member should use as little space as it can: from a nearly full disk until much is free.</summary>
    public bool IsLow => _isLow;

    /// <summary>Whether what is left is needed for writes in flight, deletions and compactions.</summary>
    public bool IsFull => _hasRunOut && Left < Volatile.Read(ref _target) / 4 * 3 && !(_expectsSegment && Left > 0);

    /// <summary>Whether the disk is clearly not full.</summary>
    public bool HasSpace => !_needsSpace || Left >= Volatile.Read(ref _target);

    /// <summary>The bytes of the reserve that a received database may take. It frees the old one afterwards.</summary>
    public long Lendable => Math.Max(0, Volatile.Read(ref _reserved) - CoreReserve);

    /// <summary>The bytes that commits can take. Reported free space does not count once a write has disproved it.</summary>
    public long Spare =>
        Lendable + Volatile.Read(ref _freePages) + (_needsSpace ? 0 : Math.Min(FreeForDatabase, long.MaxValue / 2));

    /// <summary>What peers are told: <see cref="Spare"/>, 0 only while writes wait, and null if the disk is not low.</summary>
    public long? Announced => this switch
    {
        { Wait.Reason: not null } => 0,
        { IsNearlyFull: true } or { IsFull: true } => Math.Max(Spare, 1),
        _ => null,
    };

    /// <summary>Whether deletions may need more than is <see cref="Spare"/>. A tombstone is no larger than its row.</summary>
    public bool IsTight => _needsSpace || Spare < Volatile.Read(ref _size);

    /// <summary>Whether a few small writes will succeed.</summary>
    public bool HasSomeSpace => Math.Max(Free, CoversLog ? Volatile.Read(ref _reserved) : 0) >= 4 * Portion;

    /// <summary>Free pages are of no use to the log, and may be too scattered for a value. They make up at most half.</summary>
    private long Left => Volatile.Read(ref _reserved) + Math.Min(Volatile.Read(ref _reserved), Volatile.Read(ref _freePages));

    private bool IsScarce => _needsSpace || Free < LeastReserve;

    /// <summary>On a full disk the reserve keeps more of what the member frees, because that may never come back.</summary>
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
            // If the disk is broken, the member's other files will show it.
            _needsSpace = FileErrors.IsDiskFull(error);
        }
    }

    /// <summary>Frees space for a write that has found the disk full. Returns false if there is nothing to free.</summary>
    /// <param name="attempt">The number of earlier calls for this write.</param>
    public bool TryRelease(int attempt)
    {
        const int MaxAttempts = 200;
        _isLow = true;
        if (!TryShrink(Portion, mustSync: attempt > 0))
        {
            return attempt < MaxAttempts && _files is LocalFileSystem && DeletedFiles.WaitBriefly();
        }

        if (IsFull)
        {
            Filled?.Invoke();
        }

        return attempt < MaxAttempts;
    }

    /// <summary>Like <see cref="TryRelease"/>, for a write whose failure the member survives.</summary>
    public bool TryLend(int attempt) => attempt < MostReserve / Piece && TryLend(Portion, mustSync: attempt > 0);

    /// <summary>Frees this many bytes of the reserve if they are <see cref="Lendable"/>.</summary>
    public bool TryLend(long bytes, bool mustSync) => bytes > 0 && Lendable >= bytes && TryShrink(bytes, mustSync);

    /// <summary>Claims space for tombstones, as <see cref="SpaceClaims.TryAdd"/> does.</summary>
    /// <param name="isCompacted">Whether there is no history. Only a deletion can free space then, so a small one fits.</param>
    /// <param name="spare">The bytes that may be claimed, if they are not this disk's.</param>
    public IDisposable? TryClaim(long bytes, bool isCompacted, long? spare = null) =>
        _claims.TryAdd(bytes, Math.Max(spare ?? Spare, isCompacted ? Math.Max(Volatile.Read(ref _reserved) / 8, Portion) : 0));

    /// <summary>
    /// Decides whether the log keeps this many preallocated bytes. If the reserve cannot be filled, another program may be taking
    /// all free space. So the log keeps them until a write needs them, or until they just suffice to replace the segment.
    /// </summary>
    public bool TryKeep(long preallocated)
    {
        bool keeps = preallocated > 2 * CoreReserve && Volatile.Read(ref _reserved) < Volatile.Read(ref _target) && !_hasRunOut;
        _expectsSegment |= keeps && !KeepsOldLog;
        return keeps;
    }

    /// <summary>Records that the log has returned the space of its old segments.</summary>
    public void NoteLogReleased() => _expectsSegment = false;

    /// <summary>Runs an action that deletes files. On a full disk, their space goes to the reserve.</summary>
    public void Delete(Action delete)
    {
        if (IsScarce)
        {
            DeletedFiles.FreeNow(delete, Reclaim);
        }
        else
        {
            delete();
        }
    }

    /// <summary>Sets a file's length. On a full disk, what that frees goes to the reserve.</summary>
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
                // The next update retries.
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
            // Keep the last result.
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

    /// <summary>Brings the reserve closer to its size. Returns false if it is complete, and throws if the disk is full.</summary>
    private bool TryResize()
    {
        lock (_lock)
        {
            if (_reserved < _target)
            {
                // The margin stays free for the small files of others.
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

    /// <summary>Adds bytes to the reserve, as far as a margin stays free beyond them. Throws if the disk is full.</summary>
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
            // Not every file system can preallocate, and zeros may be compressed.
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
