namespace Quorate.Mvcc.Indexing;

/// <summary>A key that was found in the index. It has either a history or a single revision in a packed run.</summary>
internal readonly struct KeyEntry
{
    private readonly KeyHistory? _history;
    private readonly PackedRun? _run;
    private readonly int _index;

    public KeyEntry(KeyHistory history) => _history = history;

    public KeyEntry(PackedRun run, int index)
    {
        _history = run.HistoryAt(index);
        _run = run;
        _index = index;
    }

    /// <summary>A smaller form of the entry, for long lists. <see cref="At"/> turns it back.</summary>
    public (object Holder, int Index) Place => (_history ?? (object)_run!, _index);

    public byte[] Key => _history?.Key ?? _run!.Keys[_index];

    public int KeyLength => _history?.Key.Length ?? _run!.Keys.LengthAt(_index);

    public bool IsLive => _history?.IsLive ?? true;

    public Revision Newest => _history?.Newest ?? _run!.RevisionAt(_index);

    /// <inheritdoc cref="KeyHistory.Created"/>
    public long Created => _history?.Created ?? _run!.CreatedAt(_index);

    /// <inheritdoc cref="KeyHistory.Version"/>
    public long Version => _history?.Version ?? _run!.VersionAt(_index);

    public static KeyEntry At((object Holder, int Index) place) =>
        place.Holder is KeyHistory history ? new KeyEntry(history) : new KeyEntry((PackedRun)place.Holder, place.Index);

    /// <inheritdoc cref="KeyHistory.GenerationOf"/>
    public (long Created, long Version)? GenerationOf(Revision put)
    {
        if (_history is not null)
        {
            return _history.GenerationOf(put);
        }

        return _run!.RevisionAt(_index) == put ? (_run.CreatedAt(_index), _run.VersionAt(_index)) : null;
    }

    /// <summary>
    /// Finds the last revision at or before a main revision. Returns false if there is none, or if it is a deletion.
    /// </summary>
    public bool TryGet(long at, out Revision revision)
    {
        if (_history is not null)
        {
            return _history.TryGet(at, out revision);
        }

        revision = _run!.RevisionAt(_index);
        return revision.Main <= at;
    }

    /// <inheritdoc cref="KeyHistory.TryGetBefore"/>
    public bool TryGetBefore(long main, int sub, out Revision revision)
    {
        if (_history is not null)
        {
            return _history.TryGetBefore(main, sub, out revision);
        }

        revision = _run!.RevisionAt(_index);
        return revision.CompareTo(new Revision(main, sub, false)) < 0;
    }

    /// <inheritdoc cref="KeyHistory.IsDeletedIn"/>
    public bool IsDeletedIn(long main) => _history?.IsDeletedIn(main) ?? false;

    /// <inheritdoc cref="KeyHistory.KeptByCompaction"/>
    public Revision? KeptByCompaction(long at)
    {
        if (_history is not null)
        {
            return _history.KeptByCompaction(at);
        }

        return TryGet(at, out Revision only) ? only : null;
    }

    /// <inheritdoc cref="KeyHistory.RevisionAt"/>
    public Revision? RevisionAt(int position)
    {
        if (_history is not null)
        {
            return _history.RevisionAt(position);
        }

        return position == 0 ? _run!.RevisionAt(_index) : null;
    }

    public void CopyKey(Span<byte> target)
    {
        if (_history is not null)
        {
            _history.Key.CopyTo(target);
        }
        else
        {
            _run!.Keys.CopyTo(_index, target);
        }
    }

    /// <summary>Adds the revisions up to a main revision to a list, oldest first.</summary>
    /// <param name="created">
    /// The create revision of the key's newest revision, even if that is later. The same goes for the version.
    /// </param>
    public void CopyRevisions(long at, List<Revision> revisions, out long created, out long version)
    {
        if (_history is not null)
        {
            _history.CopyRevisions(at, revisions);
            (created, version) = (_history.Created, _history.Version);
            return;
        }

        (created, version) = (_run!.CreatedAt(_index), _run.VersionAt(_index));
        if (_run.RevisionAt(_index) is var only && only.Main <= at)
        {
            revisions.Add(only);
        }
    }
}
