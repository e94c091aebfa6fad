using System.Collections.Concurrent;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc;

/// <summary>
/// The pass over the history with which a compaction begins. It reads each row once, in the order of the revisions, to add it to
/// the compaction's hash and to decide whether it is obsolete. Rows are deleted in the same order, so that neighbours leave their
/// page in one commit, and a crash never leaves a key without its tombstone.
/// </summary>
/// <remarks>
/// The scan waits for the disk, so the committer runs it. The applier dequeues <see cref="Obsolete"/>, and reads the hash after
/// the volatile <see cref="IsComplete"/>. The index does not lose revisions before then.
/// </remarks>
/// <param name="previous">The revision of the compaction before; null after a restart, when rows of the hash may be gone.</param>
internal sealed class CompactionScan(StoreState state, long revision, long? previous)
{
    private KeyIndexView? _index = state.Index.Published;
    private KeptRevisions? _kept = new(state.Index.Published, revision);
    private HistoryHash? _hash;
    private long? _next;
    private volatile bool _isComplete;

    public StoreState State => state;

    public long Revision => revision;

    public bool IsComplete => _isComplete;

    /// <summary>The rows that each step has found to delete.</summary>
    public ConcurrentQueue<List<Revision>> Obsolete { get; } = new();

    public KeyHash? Hash { get; private set; }

    /// <summary>
    /// Reads whole revisions until it has seen this many rows or a MiB. Returns the number of rows. With many keys, the first
    /// steps only visit the index.
    /// </summary>
    public int Step(BackendView view, int rows)
    {
        if (!_kept!.Collect())
        {
            return 0;
        }

        _hash ??= previous is null ? null : new HistoryHash(_index!, revision, previous.Value, isOfCompaction: true);
        List<Revision> obsolete = [];
        int seen = 0;
        _next = view.VisitSome(_next ?? 0, rows, BackgroundPace.BytesPerStep, (main, sub, isTombstone, value) =>
        {
            if (main > revision)
            {
                return false;
            }

            seen++;
            var row = new Revision(main, (int)sub, isTombstone);
            bool isKept = _kept.Contains(row);
            _hash?.Add(main, sub, isTombstone, value, isKept);
            if (!isKept)
            {
                obsolete.Add(row);
            }

            return true;
        });
        if (obsolete.Count > 0)
        {
            Obsolete.Enqueue(obsolete);
        }

        if (_next is null || _next > revision)
        {
            Hash = _hash is null ? null : new KeyHash(_hash.Value, revision, previous!.Value, 0);

            // The old view would keep each history that the compaction now replaces, and so double the index.
            (_index, _kept, _hash) = (null, null, null);
            _isComplete = true;
        }

        return seen;
    }
}
