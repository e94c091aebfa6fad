namespace Quorate.Mvcc.Indexing;

/// <summary>
/// Moves histories into packed runs, one run per step, in passes over the whole index. While memory is ample, it packs only keys
/// with one revision, because the others will probably change again. Only the writer of the index uses it.
/// </summary>
/// <param name="leastHistories">The minimum number of histories for which a pass is worthwhile.</param>
/// <param name="runLength">The maximum number of keys in a run.</param>
internal sealed class IndexPacker(KeyIndex index, int leastHistories = 8192, int runLength = PackedRunBuilder.MaxKeys)
{
    /// <summary>The maximum number of histories that one step moves from the tree into packed runs.</summary>
    public const int MaxPacked = 1024;

    /// <summary>
    /// If <see cref="HeldByReaders"/> exceeds this share, compactions and thorough passes stop copying runs, unless memory is
    /// urgently needed. Slow readers keep each replaced run alive, and are ended when they keep too much.
    /// </summary>
    public const double SparedShare = 1.0 / 3;

    /// <summary>The maximum number of histories in the tree that one step examines.</summary>
    private const int MaxSeen = 4096;

    /// <summary>
    /// The number of key changes for which one step of packing is due, unless memory is urgently needed. A step takes a few
    /// hundred microseconds.
    /// </summary>
    private const int ChangesPerStep = 64;

    /// <summary>
    /// The number of key changes for which one step of packing is due while <c>Fullness</c> exceeds <see cref="Urgent"/>. A
    /// faster pass leaves less time for new histories to accumulate.
    /// </summary>
    private const int ChangesPerUrgentStep = 16;

    private const int MaxStepsInARow = 16;

    /// <summary>
    /// While memory is tight, packing during a write normally copies a run only if that saves a certain share of the run's size.
    /// The required share falls as memory fills up, but never below this value.
    /// </summary>
    private const double MinSaving = 0.05;

    /// <summary>Above this <see cref="Fullness"/>, passes are thorough: they also pack keys with several revisions.</summary>
    private const double Tight = 0.5;

    /// <summary>
    /// Above this <see cref="Fullness"/>, passes run faster, and hold back for slow readers only once these exceed their memory
    /// limit (see <c>MustPause</c>).
    /// </summary>
    public const double Urgent = 0.75;

    private readonly Revision[] _kept = new Revision[PackedRunBuilder.MaxRevisions];

    /// <summary>
    /// The number and the size of the histories that remained after the last pass or compaction, or that the index had at first.
    /// The size is in bytes.
    /// </summary>
    private (long Count, long Bytes) _left = (index.HistoryCount, index.HistoryBytes);

    /// <summary>The key at which the running pass over the index continues; null if no pass is running.</summary>
    private byte[]? _next;

    private bool _isThorough;
    private int _credit;
    private byte[] _nextOfFullPass = [];
    private volatile bool _isPackingFully;
    private volatile bool _isPacked = true;

    /// <summary>
    /// Returns how full memory is, where 1 means that the store has reached its limit. The keyspace reports a higher value than
    /// the store's own share, up to <c>Urgent</c>, if clients are running out of memory.
    /// </summary>
    public Func<double> Fullness { get; set; } = () => 0;

    /// <summary>
    /// Returns whether a large deletion is still in a batch or on its way to watchers, and refers to more keys of packed runs
    /// than old states may keep. Replacing those runs would free nothing yet.
    /// </summary>
    public Func<bool> IsDeletionInUse { get; set; } = () => false;

    /// <summary>Returns what slow readers keep of the index, as a share of the limit at which they are ended.</summary>
    public Func<double> HeldByReaders { get; set; } = () => 0;

    /// <summary>
    /// The revision of the last compaction that has begun to clean this index; -1 if none has. Packing drops the revisions that
    /// this compaction has made obsolete.
    /// </summary>
    public long Compacted { get; set; } = -1;

    /// <summary>
    /// Whether the index is about as small as it can be. That holds after it was loaded or fully packed, and for as long as
    /// memory stays so short that writes keep it packed. Any thread may read it.
    /// </summary>
    public bool IsPacked => _isPacked;

    /// <summary>Whether <see cref="ContinueFullPass"/> has work to do. Any thread may read it.</summary>
    public bool IsPackingFully => _isPackingFully;

    public bool IsUrgent => Fullness() > Urgent;

    public bool IsTight => Fullness() > Tight;

    /// <summary>
    /// Whether packing must wait, because the runs that it replaces would stay in memory beside their copies. That is so if
    /// memory is tight while a large deletion is in use, or if memory is urgently needed while slow readers already keep more
    /// than their limit.
    /// </summary>
    public bool MustPause => IsTight && (IsDeletionInUse() || (Fullness() > Urgent && HeldByReaders() > 1));

    /// <summary>
    /// Whether packing should hold back for the sake of slow readers. Further steps would soon push them over their memory limit,
    /// and the memory is not urgently needed yet.
    /// </summary>
    public bool SparesReaders => Fullness() <= Urgent && HeldByReaders() > SparedShare;

    public bool HasManyHistories => index.HistoryCount >= Math.Max(leastHistories, index.Published.Packed.Count / 16);

    /// <summary>Runs the steps that are due, and publishes them. The writer calls it at the end of each revision.</summary>
    /// <param name="changes">The number of keys that were changed.</param>
    public void Pack(int changes, long revision)
    {
        // Computing the fullness asks all holders of memory, so it is done only when a step could be due.
        int before = _credit;
        _credit += changes;
        if (_credit / ChangesPerUrgentStep == before / ChangesPerUrgentStep)
        {
            return;
        }

        double fullness = Fullness();
        int steps = _credit / (fullness > Urgent ? ChangesPerUrgentStep : ChangesPerStep);
        _credit = steps > 0 ? 0 : _credit;
        if (_isPacked && fullness < Urgent - MinSaving)
        {
            _isPacked = false;
        }

        long leastGrowth = Math.Max(fullness > Urgent ? 0 : 128L * leastHistories, index.Bytes / 64);
        bool hasGrown = index.HistoryBytes - _left.Bytes >= leastGrowth;
        if (_next is null && (fullness > Tight ? hasGrown : index.HistoryCount >= 2 * _left.Count && HasManyHistories))
        {
            (_next, _isThorough) = ([], false);
        }

        _isThorough |= fullness > Tight;
        steps = Math.Min(steps, _isThorough ? MaxStepsInARow : 1);
        while (steps-- > 0 && _next is not null && !MustPause && !(_isThorough && SparesReaders))
        {
            _next = Step(_next, _isThorough ? Math.Max(1 - fullness, MinSaving) : null);
            index.Publish(revision);
            if (_next is null)
            {
                EndPass();
            }
        }
    }

    /// <summary>
    /// Begins a pass that does not depend on writes, if memory is short and the index is not packed. A limit can fall at any
    /// time, and refused writes would never pack it. Returns whether it has begun. Any thread may call it.
    /// </summary>
    public bool BeginFullPassIfDue() => !_isPackingFully && !_isPacked && IsUrgent && (_isPackingFully = true);

    /// <summary>Runs and publishes a step of that pass. The writer calls it between two revisions.</summary>
    public void ContinueFullPass(long revision)
    {
        if (MustPause)
        {
            return;
        }

        bool givesUp = SparesReaders;
        byte[]? next = givesUp ? null : Step(_nextOfFullPass, MinSaving);
        index.Publish(revision);
        _nextOfFullPass = next ?? [];
        if (next is null)
        {
            EndPass();
            (_isPacked, _isPackingFully) = (!givesUp, false);
        }
    }

    /// <summary>
    /// Records the number and size of the remaining histories. The next pass begins only after they have grown.
    /// </summary>
    public void EndPass() => _left = (index.HistoryCount, index.HistoryBytes);

    /// <summary>
    /// Packs histories into the run to which the key <paramref name="from"/> belongs, and compacts that run. Returns the key from
    /// which to continue, or null at the end.
    /// </summary>
    /// <param name="leastSaving">
    /// Null while memory is ample. If it is set, the step also packs keys with several revisions, but copies the run only if that
    /// saves more than this share of its size. Passes follow each other closely when memory is tight, and without this threshold
    /// they would copy whole runs for the sake of a few keys. It does not apply if the run has obsolete revisions, or if its
    /// range has more histories than one step can handle.
    /// </param>
    public byte[]? Step(byte[] from, double? leastSaving)
    {
        bool isThorough = leastSaving is not null;
        KeyIndexView view = index.Working;
        int number = view.Packed.RunOf(from), seen = 0;
        PackedKeyRun? old = number < view.Packed.RunCount ? view.Packed[number] : null;
        byte[]? end = view.Packed.FirstOf(number + 1), next = end;
        List<KeyHistory> histories = [];
        long bytes = 0;
        foreach (KeyHistory history in view.Changed.Range(from, end))
        {
            if (seen++ == MaxSeen || histories.Count == MaxPacked || bytes >= PackedRunBuilder.MaxBytes)
            {
                next = history.Key;
                break;
            }

            if (CanPack(history, isThorough))
            {
                histories.Add(history);
                bytes += history.Key.Length;
            }
        }

        if (old?.CompactableAt <= Compacted || (histories.Count > 0 && (old is null || !isThorough || next != end))
            || (old is not null && SavingOf(old, histories, isThorough) > old.Size * (leastSaving ?? 1)))
        {
            index.Replace(number, Merge(old, histories, bytes, isThorough), histories);
        }

        return next;
    }

    /// <summary>
    /// Builds the runs that replace a run: they have its keys and the given histories, without compacted revisions.
    /// </summary>
    /// <param name="histories">
    /// The histories from the tree that are to be packed, in order. The method appends those of the run's own histories that it
    /// packs too.
    /// </param>
    /// <param name="bytes">The total length of the keys of those histories from the tree.</param>
    private IReadOnlyList<PackedKeyRun> Merge(PackedKeyRun? run, List<KeyHistory> histories, long bytes, bool isThorough)
    {
        // Divide the keys into runs of equal length, so that each has room to grow. If the first run were filled completely,
        // every later step would split another tiny run off it.
        int next = 0, total = histories.Count(history => !history.IsPacked) + (run?.Count ?? 0);
        bytes += run?.UnpackedBytes ?? 0;
        int parts = 1 + Math.Max((total - 1) / runLength, (int)(bytes / (PackedRunBuilder.MaxBytes / 2)));
        var builder = new PackedRunBuilder((total + parts - 1) / parts);
        foreach (KeyHistory history in histories.ToArray())
        {
            CopyUpTo(run?.Keys.LowerBound(history.Key) ?? 0);
            next += history.IsPacked ? 1 : 0;
            builder.Add(history.Key, KeptOf(history), history.Created, history.Version);
        }

        CopyUpTo(run?.Count ?? 0);
        return builder.Build();

        void CopyUpTo(int end)
        {
            for (; next < end; next++)
            {
                if (run!.HistoryAt(next) is { IsInTree: false } own && CanPack(own, isThorough))
                {
                    builder.Add(own.Key, KeptOf(own), own.Created, own.Version);
                    histories.Add(own);
                }
                else
                {
                    builder.Add(run, next, Compacted);
                }
            }
        }
    }

    /// <summary>
    /// Estimates the bytes that packing some histories into a run saves. That is their size, minus what the run grows by: the
    /// revisions that are kept, and the part of each new key that it does not share with the run's first key.
    /// </summary>
    private long SavingOf(PackedKeyRun run, List<KeyHistory> histories, bool isThorough) =>
        run.UnusedBytes + histories.Concat(run.OwnHistories.Where(each => CanPack(each, isThorough))).Sum(history =>
            history.Size - (KeptOf(history).Length * sizeof(ulong)) - (history.IsPacked || KeptOf(history).IsEmpty ? 0
                : history.Key.Length - history.Key.CommonPrefixLength(run.First)));

    private bool CanPack(KeyHistory history, bool isThorough) =>
        history.Count - history.FirstKept(Compacted) <= (isThorough ? _kept.Length : 1)
        && PackedRunBuilder.CanPack(KeptOf(history), history.Version);

    /// <summary>
    /// Returns the revisions of a history that the last compaction keeps. The result is valid until the next call.
    /// </summary>
    private Span<Revision> KeptOf(KeyHistory history)
    {
        int first = history.FirstKept(Compacted), count = 0;
        while (history.RevisionAt(first + count) is { } revision)
        {
            _kept[count++] = revision;
        }

        return _kept.AsSpan(0, count);
    }
}
