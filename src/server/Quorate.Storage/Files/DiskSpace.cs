namespace Quorate.Storage.Files;

/// <summary>
/// Keeps a member working on a disk that fills up. While free space is low, the log shrinks, and a reserve file takes a part of
/// what that frees. A write that finds the disk full gets its space from the reserve. It is thread-safe.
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

    /// <summary>From this number of free bytes on, a log of the usual size does not make the space low again.</summary>
    private const long HighMark = 1L << 30;

    private const long LeastReserve = 32L << 20;
    private const long MostReserve = 96L << 20;

    /// <summary>The part of the reserve that is only for the log and small commits.</summary>
    private const long CoreReserve = 8L << 20;
    private const int Piece = 1 << 20;

    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly string _logDirectory;
    private readonly string _path;
    private readonly Lock _lock = new();
    private readonly Lock _claiming = new();
    private long _free = long.MaxValue;
    private long _reserved;
    private long _target = LeastReserve;
    private long _freePages;

    /// <summary>The claims since the last update, and since the one before. Their changes may not be committed yet.</summary>
    private (long New, long Old) _claimed;
    private volatile bool _isLow;
    private volatile bool _needsSpace;
    private volatile bool _hasRunOut;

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

    /// <summary>Whether old files of the log must stay even if space is low.</summary>
    public bool KeepsOldLog { get; init; }

    /// <summary>Whether the log is surely on the disk of the reserve. Elsewhere its preallocation is its only reserve.</summary>
    public bool CoversLog => DurableDirectories.ParentOf(_logDirectory) == DurableDirectories.ParentOf(_directory);

    /// <summary>The free bytes that were last reported, on the fuller one of the disks of the database and the log.</summary>
    public long Free => Volatile.Read(ref _free);

    public bool IsNearlyFull => Free < LowMark;

    /// <summary>Whether the member should use as little space as it can: from a nearly full disk until much is free.</summary>
    public bool IsLow => _isLow;

    /// <summary>Whether the disk has no room for the whole reserve.</summary>
    public bool NeedsSpace => _needsSpace;

    /// <summary>Whether what is left is needed for writes in flight, deletions and compactions.</summary>
    public bool IsFull => _hasRunOut && Room < Volatile.Read(ref _target) / 4 * 3;

    /// <summary>Whether the disk is clearly not full.</summary>
    public bool HasRoom => !_needsSpace || Room >= Volatile.Read(ref _target);

    /// <summary>The bytes of the reserve that a received database may take. It frees the old one afterwards.</summary>
    public long Lendable => Math.Max(0, Volatile.Read(ref _reserved) - CoreReserve);

    /// <summary>Free pages are of no use to the log, and may be too scattered for a value. They make up at most half.</summary>
    private long Room => Volatile.Read(ref _reserved) + Math.Min(Volatile.Read(ref _reserved), Volatile.Read(ref _freePages));

    /// <summary>Measures the free space, and fills or deletes the reserve. Only one thread may call it.</summary>
    /// <param name="size">The size of the database in bytes.</param>
    /// <param name="freePages">The bytes of the database that its next commit can reuse.</param>
    public void Update(long size, long freePages)
    {
        Volatile.Write(ref _target, Math.Clamp(size / 2 / Piece * Piece, LeastReserve, MostReserve));
        Volatile.Write(ref _freePages, freePages);
        Measure();
        lock (_claiming)
        {
            _claimed = (0, _claimed.New);
        }

        try
        {
            if (_isLow && Free >= HighMark)
            {
                DeleteReserve();
            }

            while (_isLow && TryGrow())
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
    public bool TryMakeRoom(int attempt)
    {
        const int MaxAttempts = 200;
        _isLow = true;
        if (!TryShrink(mustSync: attempt > 0))
        {
            return attempt < MaxAttempts && _files is LocalFileSystem && DeletedFiles.WaitBriefly();
        }

        if (IsFull)
        {
            Filled?.Invoke();
        }

        return attempt < MaxAttempts;
    }

    /// <summary>Returns whether the database can take a change of this many bytes, beside those that are in flight.</summary>
    public bool TryClaim(long bytes)
    {
        lock (_claiming)
        {
            long spare = Math.Max(Lendable + Volatile.Read(ref _freePages), Volatile.Read(ref _reserved) / 64);
            bool fits = _claimed.New + _claimed.Old + bytes - spare <= Free;
            _claimed.New += fits ? bytes : 0;
            return fits;
        }
    }

    /// <summary>Like <see cref="TryMakeRoom"/>, for a write whose failure the member survives.</summary>
    public bool TryLend(int attempt) => Lendable > 0 && attempt < MostReserve / Piece && TryShrink(mustSync: attempt > 0);

    private void Measure()
    {
        try
        {
            Volatile.Write(ref _free, Math.Min(FreeAt(_directory), FreeAt(_logDirectory)));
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

    /// <summary>Adds a piece to the reserve. Returns false if it is complete, and throws if the disk is full.</summary>
    private bool TryGrow()
    {
        lock (_lock)
        {
            if (_reserved >= _target)
            {
                _needsSpace = _hasRunOut = false;
                return false;
            }

            using IFile reserve = _files.Open(_path, OpenMode.Create);
            Volatile.Write(ref _reserved, reserve.Length);
            try
            {
                // Not every file system can preallocate, and zeros may be compressed. A second piece proves that some space
                // stays free for the small files of others.
                Span<byte> noise = stackalloc byte[Piece / 16];
                for (int offset = 0; offset < 2 * Piece; offset += noise.Length)
                {
                    Random.Shared.NextBytes(noise);
                    reserve.Write(_reserved + offset, noise);
                }

                Volatile.Write(ref _reserved, _reserved + Piece);
                return true;
            }
            finally
            {
                reserve.SetLength(_reserved);
            }
        }
    }

    private bool TryShrink(bool mustSync)
    {
        lock (_lock)
        {
            _needsSpace = _hasRunOut = true;
            if (_reserved == 0 || !_files.FileExists(_path))
            {
                return false;
            }

            using IFile reserve = _files.Open(_path, OpenMode.ReadWrite);
            Volatile.Write(ref _reserved, Math.Max(reserve.Length - Piece, 0));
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
