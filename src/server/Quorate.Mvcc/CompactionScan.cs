using System.Collections.Concurrent;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc;

/// <summary>
/// The pass over the history with which a compaction begins. It reads each row once, in the order of the revisions, to add it to
/// the compaction's hash and to decide whether it is obsolete. Rows are deleted in the same order, so neighbouring rows leave
/// their page in one commit. A tombstone is thus never deleted before the older rows of its key. If it were, a crash in between
/// would bring the deleted key back.
/// </summary>
/// <remarks>
/// The scan waits for the disk, so the committer runs it. The applier dequeues <see cref="Obsolete"/>, and reads the hash only
/// after it has seen the volatile <see cref="IsComplete"/>. The compaction removes nothing from the index before then, so the
/// scan can rely on the index.
/// </remarks>
/// <param name="previous">
/// The revision of the previous compaction, or -1 if there was none. It is null if this one resumes after a restart or a received
/// snapshot: some rows may be deleted already, so no hash is computed.
/// </param>
/// <param name="size">The bytes of data in the database, which is the most that the scan can read.</param>
internal sealed class CompactionScan(StoreState state, long revision, long? previous, long size)
{
    /// <summary>
    /// A step normally continues to the end of its last revision. It stops within a revision once it has read this many times its
    /// usual number of rows or bytes.
    /// </summary>
    private const long MaxOverrun = 8;

    /// <summary>
    /// The revisions of the puts that the compaction keeps. It is dropped when the scan is complete, or earlier if memory is
    /// tight. Each row's key is then looked up in the index instead.
    /// </summary>
    private KeptRevisions? _kept = state.Packer.IsTight ? null : new(state.Index, revision);

    private HistoryHash? _hash;
    private Revision _next;
    private long _size = size;
    private long _scannedBytes;
    private bool _isEstimated;
    private volatile bool _isComplete;

    public StoreState State => state;

    public long Revision => revision;

    public bool IsComplete => _isComplete;

    /// <summary>The rows that each step has found to delete, and the number of rows among which it found them.</summary>
    public ConcurrentQueue<(List<Revision> Rows, int Seen)> Obsolete { get; } = new();

    /// <summary>Any thread may read it. Until <see cref="Estimate"/>, the unread bytes are an upper bound.</summary>
    public CompactionProgress Progress =>
        new(_scannedBytes, _isComplete ? 0 : Math.Max(_size - _scannedBytes, 0), CleanedShare, HasSuccessor);

    /// <summary>The applier sets this and the next property, for <see cref="Progress"/>.</summary>
    public double CleanedShare { get; set; }

    public bool HasSuccessor { get; set; }

    public KeyHash? Hash { get; private set; }

    /// <summary>
    /// Takes the history after the compaction's revision out of the unread bytes. That costs some scattered reads, so it is
    /// done only on demand, and once.
    /// </summary>
    public void Estimate(BackendView view)
    {
        if (!_isEstimated)
        {
            (_size, _isEstimated) = (Math.Min(_size, _scannedBytes + view.EstimateSize(_next.Main, revision)), true);
        }
    }

    /// <summary>
    /// Reads about this many rows, or a MiB of them, and queues the obsolete ones for deletion. Returns the number and size of
    /// the rows read. They are 0 in the first steps for a large index, which only collect the revisions to keep.
    /// </summary>
    public (int Count, long Bytes) Step(BackendView view, int rows)
    {
        _kept = state.Packer.IsTight ? null : _kept;
        if (_kept?.Collect() == false)
        {
            return default;
        }

        _hash ??= previous is null ? null : new HistoryHash(() => state.Index.Published, revision, previous.Value, true);
        List<Revision> obsolete = [];
        (int seen, long bytes, bool hasMore) = (0, 0, false);
        view.VisitRows(_next.Main, (main, sub, isTombstone, value) =>
        {
            long overrun = main == _next.Main ? MaxOverrun : 1;
            _next = new Revision(main, (int)sub, isTombstone);
            hasMore = main <= revision && seen > 0 && (seen >= overrun * rows || bytes >= overrun * BackgroundPace.BytesPerStep);
            if (hasMore || main > revision)
            {
                return false;
            }

            (seen, bytes) = (seen + 1, bytes + value.Length);
            bool isKept = IsKept(_next, value);
            _hash?.Add(main, sub, isTombstone, value, isKept);
            if (!isKept)
            {
                obsolete.Add(_next);
            }

            return true;
        }, _next.Sub);
        _scannedBytes += bytes;
        if (obsolete.Count > 0)
        {
            Obsolete.Enqueue((obsolete, seen));
        }

        if (!hasMore)
        {
            Hash = _hash is null ? null : new KeyHash(_hash.Value, revision, previous!.Value, 0);
            _kept = null;
            _isComplete = true;
        }

        return (seen, bytes);
    }

    /// <summary>
    /// Whether the compaction keeps a row (spec 02 §1). It keeps the last row of each key up to its revision, unless that is a
    /// tombstone of an earlier revision. After a restart the index is compacted already, and lacks even the tombstones whose rows
    /// are kept. So a tombstone of the compacted revision need not be in the index: it is kept unless the index has a later
    /// change of its key in the same revision.
    /// </summary>
    private bool IsKept(Revision row, ReadOnlySpan<byte> value) => row.IsTombstone
        ? row.Main == revision && LastOf(value).CompareTo(row) <= 0
        : _kept?.Contains(row) ?? LastOf(value) == row;

    /// <summary>Returns the last revision of a row's key up to that of the compaction; the default if there is none.</summary>
    private Revision LastOf(ReadOnlySpan<byte> row)
    {
        Revision last = default;
        state.Index.Published.Find(RowCodec.Decode(row).Key)?.TryGet(revision, out last);
        return last;
    }
}
