namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The index of all keys in order. Most keys have only one revision; they are packed into runs (<see cref="PackedKeys"/>). A
/// packed key that is changed gets a history next to its run. New keys, and packed keys that were deleted, have their histories
/// in a B+tree (<see cref="KeyNode"/>), which also counts the live keys. When there are many histories, the writer packs those
/// with a single revision, a few of them after each change.
/// </summary>
/// <remarks>
/// One writer changes the index, and readers use no lock. They read the published view, which the writer replaces with a volatile
/// write after each complete change. The tree and the runs are copied on write: the writer changes only those that it has created
/// since the last publication, as their epoch shows. So a view keeps every revision that it had, whatever is compacted later.
/// </remarks>
internal sealed class KeyIndex
{
    /// <summary>The default number of histories from which on it is worthwhile to pack some.</summary>
    public const int LeastChanged = 8192;

    /// <summary>The number of changes between two steps of packing. A step takes a few hundred microseconds.</summary>
    private const int ChangesPerStep = 64;

    /// <summary>The maximum number of histories that a step visits.</summary>
    private const int MaxSeen = 4096;

    /// <summary>The maximum number of histories that a step packs.</summary>
    private const int MaxPacked = 1024;

    private readonly int _leastChanged;
    private readonly int _runLength;
    private readonly RecentHistories _recent = new();
    private KeyNode _changed = new(isLeaf: true, 0);
    private PackedKeys _packed = PackedKeys.Empty;
    private KeyIndexView _published;
    private IndexGarbage _garbage = new(new object(), 0, 0);
    private long _epoch;
    private long _histories;
    private long _packAt;
    private byte[]? _packFrom;
    private int _credit;

    /// <param name="histories">The histories of keys that are in no packed run, in the order of the keys.</param>
    /// <param name="leastChanged">The number of histories from which on some are packed.</param>
    /// <param name="runLength">The maximum number of keys in a packed run.</param>
    public KeyIndex(PackedKeys packed, IEnumerable<KeyHistory> histories, int leastChanged = LeastChanged,
        int runLength = PackedRunBuilder.MaxKeys)
    {
        _leastChanged = leastChanged;
        _runLength = runLength;
        foreach (KeyHistory history in histories)
        {
            Insert(history);
            Count(history.Key, history.Surplus);
        }

        _packed = packed;
        _histories += packed.HistoryCount;
        _published = new KeyIndexView(_changed, _packed, 0) { Garbage = _garbage };
        _epoch++;
        _packAt = NextPacking;
    }

    /// <summary>The current view for readers.</summary>
    public KeyIndexView Published => Volatile.Read(ref _published);

    /// <summary>The view of the writer, which includes the change in progress.</summary>
    public KeyIndexView Working => new(_changed, _packed, 0);

    private long NextPacking => Math.Max(_leastChanged, Math.Max(_packed.Count / 16, _histories * 2));

    /// <summary>Makes all changes visible to readers. The writer calls it when a change is complete.</summary>
    /// <param name="revision">The revision that the change has created. The view applies from this revision on.</param>
    public void Publish(long revision)
    {
        if (_published.Changed != _changed || _published.Packed != _packed)
        {
            Volatile.Write(ref _published, new KeyIndexView(_changed, _packed, revision) { Garbage = _garbage });
        }

        _epoch++;
    }

    /// <summary>Finds a key for the writer, with the change in progress.</summary>
    public KeyEntry? Find(ReadOnlySpan<byte> key) => _recent.Find(key) is { } history ? new KeyEntry(history) : Working.Find(key);

    /// <summary>Returns the history of a key, so that the writer can add a revision. Creates it if it does not exist.</summary>
    public KeyHistory GetOrAdd(ReadOnlySpan<byte> key) => _recent.Find(key)
        ?? (_changed.Find(key) is { } found ? _recent.Add(found) : UnpackOrAdd(key));

    /// <summary>Updates the number of live keys after a key was created (+1) or deleted (-1).</summary>
    public void CountLive(KeyHistory history, int change)
    {
        if (change < 0 && history.IsPacked && _changed.Find(history.Key) is null)
        {
            Insert(history);
        }

        Count(history.Key, change);
    }

    /// <summary>Removes the revisions of a key that a compaction does not keep, and adds them to a list.</summary>
    public void Compact(byte[] key, long at, List<Revision> removed)
    {
        _recent.Forget(key);
        if (_changed.Find(key) is { } changed)
        {
            KeyHistory? compacted = changed.Compact(at, removed);
            _garbage = compacted == changed ? _garbage : _garbage.With(changed);
            if (compacted is null)
            {
                Remove(key, 0);
            }
            else if (!ReferenceEquals(compacted, changed))
            {
                Replace(compacted);
            }
        }
        else if (_packed.TryFind(key, out PackedRun? run, out int index) && run!.HistoryAt(index) is { } history
            && history.Compact(at, removed) is { } left && left != history)
        {
            _garbage = _garbage.With(history);
            _packed = _packed == _published.Packed ? _packed.Copy() : _packed;
            _packed.Own(_packed.RunOf(key), _epoch).SetHistory(index, left);
        }
    }

    /// <summary>Packs some histories if there are many. The writer calls it at the end of each change.</summary>
    /// <param name="changes">The number of keys that were changed.</param>
    public void Pack(int changes)
    {
        if (_packFrom is null && _histories < _packAt)
        {
            return;
        }

        _credit += changes;
        if (_credit >= ChangesPerStep)
        {
            _credit = 0;
            _packFrom = PackFrom(_packFrom ?? []);
            _packAt = _packFrom is null ? NextPacking : _packAt;
        }
    }

    /// <summary>
    /// Allows packing to start earlier. Called after a compaction, which leaves many histories with one revision.
    /// </summary>
    public void ExpectPacking() => _packAt = Math.Max(_leastChanged, _packed.Count / 16);

    /// <summary>
    /// Packs histories from a key on, as far as they belong to one run. Returns the key from which to continue, or null at the
    /// end.
    /// </summary>
    private byte[]? PackFrom(byte[] from)
    {
        int run = _packed.RunOf(from), seen = 0;
        PackedRun? old = run < _packed.RunCount ? _packed[run] : null;
        byte[]? end = _packed.FirstOf(run + 1), next = end;
        var histories = new List<KeyHistory>();
        foreach (KeyHistory history in _changed.Range(from, end))
        {
            if (seen++ == MaxSeen || histories.Count == MaxPacked)
            {
                next = history.Key;
                break;
            }

            if (history.CanBePacked)
            {
                histories.Add(history);
            }
        }

        if (histories.Count > 0 || (old is not null && old.HistoryCount > old.Count / 8))
        {
            _recent.ForgetAll();
            IReadOnlyList<PackedRun> merged = Merge(old, histories);
            _histories += merged.Sum(each => each.HistoryCount) - (old?.HistoryCount ?? 0);
            _garbage = _garbage.With(old);
            _packed = _packed.With(run, merged);
            foreach (KeyHistory history in histories)
            {
                _garbage = _garbage.With(history);
                Remove(history.Key, history.Surplus);
            }
        }

        return next;
    }

    private KeyHistory UnpackOrAdd(ReadOnlySpan<byte> key)
    {
        bool isPacked = _packed.TryFind(key, out PackedRun? run, out int index);
        if (isPacked && run!.HistoryAt(index) is { } known)
        {
            return _recent.Add(known);
        }

        var history = new KeyHistory(key.ToArray()) { IsPacked = isPacked };
        if (isPacked)
        {
            history.Add(run!.RevisionAt(index), run.CreatedAt(index), run.VersionAt(index));
            run.SetHistory(index, history);
            _histories++;
        }
        else
        {
            Insert(history);
        }

        return history;
    }

    private IReadOnlyList<PackedRun> Merge(PackedRun? run, List<KeyHistory> histories)
    {
        int index = 0, total = histories.Count + (run?.Count ?? 0), parts = (total + _runLength - 1) / _runLength;
        var builder = new PackedRunBuilder((total + parts - 1) / parts);
        foreach (KeyHistory history in histories)
        {
            if (run is not null)
            {
                int place = run.Keys.LowerBound(history.Key);
                builder.Add(run, index, place);
                index = place + (history.IsPacked ? 1 : 0);
            }

            if (history.Count > 0)
            {
                builder.Add(history.Key, history.Newest, history.Created, history.Version);
            }
        }

        if (run is not null)
        {
            builder.Add(run, index, run.Count);
        }

        return builder.Build();
    }

    /// <summary>Adds a number to the surplus of all nodes on the path to a key.</summary>
    private void Count(byte[] key, int change)
    {
        if (change == 0)
        {
            return;
        }

        _changed = Own(_changed);
        KeyNode node = _changed;
        node.Surplus += change;
        while (!node.IsLeaf)
        {
            node = OwnChild(node, node.ChildOf(key));
            node.Surplus += change;
        }
    }

    private void Replace(KeyHistory history)
    {
        _changed = Own(_changed);
        KeyNode node = _changed;
        while (!node.IsLeaf)
        {
            node = OwnChild(node, node.ChildOf(history.Key));
        }

        node.Items[node.LowerBound(history.Key)] = history;
    }

    private void Insert(KeyHistory history)
    {
        byte[] key = history.Key;
        _histories++;
        _changed = Own(_changed);
        if (_changed.Count == KeyNode.Fanout)
        {
            var root = new KeyNode(isLeaf: false, _epoch) { Surplus = _changed.Surplus, Size = _changed.Size };
            root.Insert(0, _changed.Keys[0], _changed);
            root.Split(0, _epoch);
            _changed = root;
        }

        KeyNode node = _changed;
        while (!node.IsLeaf)
        {
            int index = node.ChildOf(key);
            KeyNode child = OwnChild(node, index);
            if (child.Count == KeyNode.Fanout)
            {
                node.Split(index, _epoch);
                if (key.AsSpan().SequenceCompareTo(node.Keys[index + 1]) >= 0)
                {
                    index++;
                    child = (KeyNode)node.Items[index]!;
                }
            }

            if (index == 0 && key.AsSpan().SequenceCompareTo(node.Keys[0]) < 0)
            {
                node.Keys[0] = key;
            }

            node.Size++;
            node = child;
        }

        node.Size++;
        node.Insert(node.LowerBound(key), key, history);
    }

    /// <param name="surplus">The surplus of the removed history.</param>
    private void Remove(byte[] key, int surplus)
    {
        _histories--;
        _changed = Own(_changed);
        var path = new Stack<(KeyNode Node, int Index)>();
        KeyNode node = _changed;
        node.Surplus -= surplus;
        node.Size--;
        while (!node.IsLeaf)
        {
            int index = node.ChildOf(key);
            path.Push((node, index));
            node = OwnChild(node, index);
            node.Surplus -= surplus;
            node.Size--;
        }

        node.RemoveAt(node.LowerBound(key));
        while (path.TryPop(out (KeyNode Node, int Index) parent))
        {
            if (node.Count == 0)
            {
                parent.Node.RemoveAt(parent.Index);
            }
            else if (node.Count < KeyNode.Fanout / 4)
            {
                parent.Node.JoinSmall(parent.Index, Own);
                parent.Node.JoinSmall(parent.Index - 1, Own);
            }

            node = parent.Node;
        }

        while (!_changed.IsLeaf && _changed.Count <= 1)
        {
            _changed = _changed.Count == 0 ? new KeyNode(isLeaf: true, _epoch) : (KeyNode)_changed.Items[0]!;
        }
    }

    private KeyNode Own(KeyNode node)
    {
        if (node.Epoch == _epoch)
        {
            return node;
        }

        _garbage = _garbage.WithNode();
        return node.Copy(_epoch);
    }

    private KeyNode OwnChild(KeyNode node, int index)
    {
        KeyNode child = Own((KeyNode)node.Items[index]!);
        node.Items[index] = child;
        return child;
    }
}
