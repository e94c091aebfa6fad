namespace Quorate.Mvcc.Indexing;

/// <summary>Removes what a compaction does not keep from the index, in steps between other changes.</summary>
/// <remarks>
/// <para>
/// Between the steps, keys move from packed runs into histories and back, so the order of the visits matters. The compaction
/// first visits all runs. Packing also drops obsolete revisions from then on, so after this visit no run has any, and no run can
/// pass any on to a new history. The following visit to the histories therefore finds all that remain.
/// </para>
/// <para>
/// Each step begins in the newest view of the index, because holding one view throughout would keep everything that is replaced
/// in memory. Compacting a run copies it, and slow readers keep the old run in memory. The remaining runs are skipped if those
/// readers approach their memory limit. Skipped runs keep their obsolete revisions, which costs only memory.
/// </para>
/// </remarks>
internal sealed class IndexCompaction
{
    private readonly KeyIndex _index;
    private readonly IndexPacker _packer;
    private readonly long _revision;
    private readonly double? _leastSaving;

    /// <summary>
    /// How many more steps may, besides dropping old revisions, move keys from their own <c>KeyHistory</c> objects into the
    /// compact sorted blocks of the index (packed runs). The limit ensures that the compaction ends even while a client keeps
    /// adding keys.
    /// </summary>
    private long _packingSteps;

    private byte[]? _nextRun = [];
    private (byte[] Key, bool IsInRun)? _nextHistory = ([], false);

    public IndexCompaction(KeyIndex index, IndexPacker packer, long revision)
    {
        (_index, _packer, _revision, _leastSaving) = (index, packer, revision, packer.IsTight ? 0 : null);
        long needed = 1 + index.Published.Packed.RunCount + (index.HistoryCount / IndexPacker.MaxPacked)
            + (index.HistoryBytes / PackedRunBuilder.MaxBytes);
        _packingSteps = _leastSaving is not null || packer.HasManyHistories ? 2 * needed : 0;
        packer.Compacted = revision;
        index.BeginCompaction();
    }

    /// <summary>
    /// Compacts one packed run or about this many histories, or does nothing while <c>IndexPacker.MustPause</c> holds. Returns
    /// false when the compaction is complete. The caller must publish the index after each step.
    /// </summary>
    public bool Step(int histories)
    {
        if (_packer.MustPause || CompactRun() || CompactHistories(histories))
        {
            return true;
        }

        _index.EndCompaction();
        _packer.EndPass();
        return false;
    }

    /// <summary>
    /// Compacts the next packed run that has obsolete revisions. While <c>_packingSteps</c> remain, it visits every run instead,
    /// and also packs histories into it. Returns false if no run was left, or if the rest is skipped.
    /// </summary>
    private bool CompactRun()
    {
        if (_nextRun is null || _packer.SparesReaders)
        {
            // Either all runs are done, or slow readers, which keep each replaced run in memory, are approaching the limit at
            // which they are ended. Skipping the rest is safe, because no read asks for an obsolete revision. The next compaction
            // or packing removes them.
            _nextRun = null;
            return false;
        }

        if (_packingSteps-- > 0)
        {
            _nextRun = _packer.Step(_nextRun, _leastSaving);
            return true;
        }

        PackedRunList runs = _index.Published.Packed;
        int number = runs.RunOf(_nextRun);
        while (number < runs.RunCount && runs[number].CompactableAt > _revision)
        {
            number++;
        }

        _nextRun = runs.FirstOf(number + 1);
        if (number < runs.RunCount)
        {
            _packer.Step(runs[number].First, _leastSaving);
        }

        return number < runs.RunCount;
    }

    /// <summary>
    /// Removes the obsolete revisions from about this many more histories. Returns false after the last history.
    /// </summary>
    private bool CompactHistories(int count)
    {
        (byte[] from, bool isInRun) = _nextHistory!.Value;
        _nextHistory = null;
        long bytes = 0;
        foreach ((KeyHistory history, bool inRun) in _index.Published.Histories(from, isInRun))
        {
            if (count <= 0 || bytes >= PackedRunBuilder.MaxBytes)
            {
                _nextHistory = (history.Key, inRun);
                break;
            }

            // Keys that were created after the compaction's revision do not count towards the step. Otherwise the compaction
            // might never end while a client creates keys quickly.
            (count, bytes) = history.Oldest.Main <= _revision ? (count - 1, bytes + history.Size) : (count, bytes);

            // A history can be both in the tree and in a run. This step may have replaced it already, so look it up again.
            _index.Compact(inRun && history.IsInTree ? _index.GetOrAdd(history.Key) : history, _revision);
        }

        return _nextHistory is not null;
    }
}
