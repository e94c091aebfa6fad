using Quorate.Raft.Messages;
using Quorate.Storage.Files;

namespace Quorate.Storage.Wal;

/// <summary>
/// The write-ahead log in etcd's format (spec 05 §2): segment files of records with one running checksum. Only one thread may use
/// it. Every segment that a restart needs is locked.
/// </summary>
/// <remarks>
/// Everything that was appended before a successful <c>Sync</c> must be there after a crash, and damage to it must not be
/// mistaken for an interrupted write. Each batch begins with a checksum record, and is written only after the previous batch was
/// synced. So only the last batch can be incomplete after a crash. If the reader finds a later batch behind an incomplete record,
/// that record was durable once, and the log is reported as damaged. Cutting the log off there would silently drop entries and
/// votes that the member has acknowledged.
/// </remarks>
internal sealed partial class WriteAheadLog : IDisposable
{
    /// <summary>The default size of a segment in bytes.</summary>
    public const long SegmentSize = 64_000_000;

    /// <summary>The size of a segment in bytes while space is low, if the log shares the database's disk.</summary>
    private const long SmallSegmentSize = 4_000_000;

    /// <summary>Zeros are written in advance for this many batches of the current size; see <c>ZerosAfter</c>.</summary>
    private const int BatchesAhead = 32;

    /// <summary>
    /// The maximum number of zeros that are written ahead. For batches larger than an eighth of this, writing every byte twice
    /// would cost more than it saves.
    /// </summary>
    private const int MaxAhead = 512 * 1024;

    /// <summary>A large batch is written in pieces of about this many bytes, so that it needs no second copy in memory.</summary>
    private const int PieceSize = 256 * 1024;

    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly byte[] _metadata;
    private readonly List<(WalSegmentName Name, IFile File)> _segments;
    private readonly WalBuffer _buffer = new();
    private long _offset;

    /// <summary>The end offset of the data and zeros in the current segment; 0 until the first write after opening.</summary>
    private long _filled;

    /// <summary>Whether a piece of the current batch is in the file, but not synced.</summary>
    private bool _hasWrittenPiece;
    private HardState _state;
    private ulong _lastIndex;
    private ulong _secondSegment;

    private WriteAheadLog(IFileSystem files, string directory, byte[] metadata, List<(WalSegmentName, IFile)> segments,
        long offset, uint checksum)
    {
        _files = files;
        _directory = directory;
        _metadata = metadata;
        _segments = segments;
        _offset = offset;
        _buffer.Checksum = checksum;
        PublishSegments();
    }

    /// <summary>Disables syncs: a crash of the machine may lose acknowledged writes.</summary>
    public bool UnsafeNoSync { get; init; }

    /// <summary>The bytes that a segment reserves, and at which the next one is started. Low disk space may lower it.</summary>
    public long SegmentLimit { get; init; } = SegmentSize;

    /// <summary>The bytes of appended records that were written since the log was opened, headers and padding included.</summary>
    public long Written { get; private set; }

    /// <summary>The number of segments that a restart may still need. They are locked, so that no purge deletes them.</summary>
    public int SegmentCount => _segments.Count;

    /// <summary>
    /// The log index in the name of the second locked segment; the maximum value if only one is locked. After a snapshot beyond
    /// this index, no restart needs the oldest locked segment. Any thread may read it.
    /// </summary>
    internal ulong SecondSegmentIndex => Volatile.Read(ref _secondSegment);

    private IFile Current => _segments[^1].File;

    private long Limit => LimitOf(_files, SegmentLimit);

    /// <summary>
    /// Whether to start a new segment, which is normally when the current one is full. When free space becomes low, a large
    /// segment ends early to return its preallocated space, unless <c>DiskSpaceReserve.TryKeep</c> decides that keeping it is
    /// safer.
    /// </summary>
    private bool ShouldCut() => Limit < SegmentLimit && Current.Length > Limit
        ? !((DiskFullRetryFileSystem)_files).Space.TryKeep(Current.Length - _offset)
        : _offset >= Limit;

    /// <summary>
    /// Whether a directory contains a log. This alone decides whether a member starts for the first time or restarts
    /// (spec 05 §1).
    /// </summary>
    public static bool Exists(IFileSystem files, string directory) =>
        files.DirectoryExists(directory) && files.List(directory).Any(name => name.EndsWith(".wal", StringComparison.Ordinal));

    /// <summary>
    /// Creates a log. The first segment gets its final name only when it is complete (spec 05 §2.5). The directory may exist
    /// already; it may be a mount point, which cannot be renamed or deleted.
    /// </summary>
    /// <param name="metadata">An encoded etcdserverpb.Metadata.</param>
    public static WriteAheadLog Create(IFileSystem files, string directory, byte[] metadata, bool unsafeNoSync = false,
        long segmentLimit = SegmentSize)
    {
        files.CreateDurableDirectory(directory);
        string temporary = $"{directory}/0.tmp";
        using (IFile first = files.Open(temporary, OpenMode.Create))
        {
            // Clear the file first: remains from an earlier crash could be mistaken for records.
            first.SetLength(0);
            first.Preallocate(LimitOf(files, segmentLimit));
            var buffer = new WalBuffer();
            buffer.AddChecksum();
            buffer.Add(WalRecordType.Metadata, metadata);
            buffer.Add(WalRecordType.Snapshot, Encode(default));
            first.Write(0, buffer.Written);
            first.Sync();
        }

        files.Move(temporary, $"{directory}/{new WalSegmentName(0, 0)}");
        files.SyncDirectory(directory);
        (WriteAheadLog log, _) = Open(files, directory, default, unsafeNoSync, segmentLimit);
        return log;
    }

    /// <summary>
    /// Appends entries, and then the hard state if one is given. They become durable with <see cref="Sync"/>. Until then, they
    /// may exist only in memory.
    /// </summary>
    public void Append(HardState? state, IReadOnlyList<Entry> entries)
    {
        BeginBatch();
        for (int index = 0; index < entries.Count; index++)
        {
            Entry entry = entries[index];
            _buffer.AddEntry(entry);
            _lastIndex = entry.Index;
            if (_buffer.Written.Length >= PieceSize)
            {
                _hasWrittenPiece = true;
                Flush();
            }
        }

        if (state is { IsEmpty: false } hardState)
        {
            _state = hardState;
            _buffer.Add(WalRecordType.State, RaftWire.Encode(hardState));
        }
    }

    /// <summary>Makes everything appended so far durable. Starts a new segment if the current one is full.</summary>
    public void Sync()
    {
        Flush();
        SyncCurrent();
        _hasWrittenPiece = false;
        if (ShouldCut())
        {
            Cut();
        }
        else if (Limit < SegmentLimit && Current.Length == SegmentLimit)
        {
            // The limit is reduced because space is low, but the segment has kept its full preallocation. Give back 2 MiB of it,
            // because the snapshot that allows the older segments to be deleted needs some space.
            Current.SetLength(Math.Max(_offset, SegmentLimit - (2 << 20)));
            LowDiskWalTrimmer.Purge(_files, _directory, _segments.Count);
        }
    }

    /// <summary>Records a snapshot and makes the record durable. The snapshot's file must be durable before this call.</summary>
    public void SaveSnapshot(WalSnapshot snapshot)
    {
        if (snapshot.Index > 0 && snapshot.ConfState is null)
        {
            throw new ArgumentException("a snapshot record needs a configuration", nameof(snapshot));
        }

        BeginBatch();
        _buffer.Add(WalRecordType.Snapshot, Encode(snapshot));
        _lastIndex = Math.Max(_lastIndex, snapshot.Index);
        Sync();
    }

    /// <summary>
    /// Unlocks the segments that a restart from a snapshot at this index does not need, so that they can be deleted
    /// (spec 05 §2.9).
    /// </summary>
    public void ReleaseTo(ulong index)
    {
        int keep = _segments.FindIndex(segment => segment.Name.Index >= index);
        int count = keep < 0 ? _segments.Count - 1 : Math.Max(keep - 1, 0);
        foreach ((_, IFile file) in _segments.Take(count))
        {
            file.Dispose();
        }

        _segments.RemoveRange(0, count);
        PublishSegments();
        LowDiskWalTrimmer.Purge(_files, _directory, _segments.Count);
        if (count > 0)
        {
            (_files as DiskFullRetryFileSystem)?.Space.NoteLogReleased();
        }
    }

    public void Dispose()
    {
        foreach ((_, IFile file) in _segments)
        {
            file.Dispose();
        }

        _segments.Clear();
    }

    /// <summary>
    /// Begins each synced batch with a checksum record. Such a record proves that everything before it was synced, so a damaged
    /// record before it is not just an interrupted write (see <see cref="WalSegmentReader"/>).
    /// </summary>
    private void BeginBatch()
    {
        if (_buffer.IsEmpty && !_hasWrittenPiece && !UnsafeNoSync)
        {
            _buffer.AddChecksum();
        }
    }

    private void Flush()
    {
        if (_buffer.Written.Length > 0)
        {
            ReadOnlySpan<byte> bytes = _buffer.WithZeros(ZerosAfter(_buffer.Written.Length));
            Current.Write(_offset, bytes);
            _filled = Math.Max(_filled, _offset + bytes.Length);
            _offset += _buffer.Written.Length;
            Written += _buffer.Written.Length;
            _buffer.Clear();
        }
    }

    /// <summary>
    /// The number of zeros to write after a batch. The first write to a preallocated block changes the file's metadata, which
    /// doubles the time of the sync. With zeros written in advance, only one sync in many has this cost.
    /// </summary>
    private int ZerosAfter(int batch) => _offset + batch <= _filled || batch > MaxAhead / 8 || _hasWrittenPiece || UnsafeNoSync
        ? 0
        : (int)Math.Clamp(Limit - _offset - batch, 0, Math.Min(BatchesAhead * batch, MaxAhead));

    private void SyncCurrent()
    {
        if (!UnsafeNoSync)
        {
            Current.Sync();
        }
    }

    /// <summary>
    /// Ends the current segment and starts the next, which gets its final name once its first records are durable.
    /// </summary>
    private void Cut()
    {
        Current.SetLength(_offset);
        SyncCurrent();
        LowDiskWalTrimmer.Purge(_files, _directory, _segments.Count);
        var name = new WalSegmentName(_segments[^1].Name.Sequence + 1, _lastIndex + 1);
        string temporary = $"{_directory}/{name.Sequence % 2}.tmp";
        using (IFile next = _files.Open(temporary, OpenMode.Create))
        {
            // Clear the file first: remains from an earlier crash could be mistaken for records.
            next.SetLength(0);
            next.Preallocate(Limit);
            _buffer.AddChecksum();
            _buffer.Add(WalRecordType.Metadata, _metadata);
            if (!_state.IsEmpty)
            {
                _buffer.Add(WalRecordType.State, RaftWire.Encode(_state));
            }

            _offset = _filled = _buffer.Written.Length;
            next.Write(0, _buffer.Written);
            _buffer.Clear();
            next.Sync();
        }

        _files.Move(temporary, $"{_directory}/{name}");
        _files.SyncDirectory(_directory);
        _segments.Add((name, OpenLocked(_files, $"{_directory}/{name}")));
        PublishSegments();
    }

    private void PublishSegments() =>
        Volatile.Write(ref _secondSegment, _segments.Count > 1 ? _segments[1].Name.Index : ulong.MaxValue);

    private static long LimitOf(IFileSystem files, long limit) =>
        files is DiskFullRetryFileSystem { Space: { IsLow: true, CoversLog: true } } ? Math.Min(limit, SmallSegmentSize) : limit;

    private static IFile OpenLocked(IFileSystem files, string path)
    {
        IFile file = files.Open(path, OpenMode.ReadWrite);
        if (file.TryLock(LockKind.Record))
        {
            return file;
        }

        file.Dispose();
        throw new WalException($"fileutil: file already locked: {path}");
    }

    private static byte[] Encode(WalSnapshot snapshot) =>
        RaftWire.EncodeSnapshotRecord(snapshot.Index, snapshot.Term, snapshot.ConfState);
}
