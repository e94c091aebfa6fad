using System.Runtime.CompilerServices;
using Quorate.Storage;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// A key that was found in the index, with access to its revisions. It hides whether those are stored in a <c>KeyHistory</c> of
/// their own or in a packed run.
/// </summary>
internal readonly struct FoundKey
{
    private readonly KeyHistory? _history;
    private readonly PackedKeyRun? _run;
    private readonly int _index;

    public FoundKey(KeyHistory history) => _history = history;

    public FoundKey(PackedKeyRun run, int index)
    {
        _history = run.HistoryAt(index);
        _run = run;
        _index = index;
    }

    /// <summary>
    /// A more compact representation of the entry, for long lists: its history or run, and its index in the run. <see cref="At"/>
    /// converts it back.
    /// </summary>
    public (object Holder, int Index) Place => (_history ?? (object)_run!, _index);

    public byte[] Key => _history?.Key ?? _run!.Keys[_index];

    public int KeyLength => _history?.Key.Length ?? _run!.Keys.LengthAt(_index);

    public bool IsLive => _history?.IsLive ?? _run!.TombstoneAt(_index) is null;

    public Revision Newest => _history?.Newest ?? _run!.TombstoneAt(_index) ?? _run.PutAt(_index);

    /// <inheritdoc cref="KeyHistory.Created"/>
    public long Created => _history?.Created ?? (IsLive ? _run!.CreatedAt(_index) : 0);

    /// <inheritdoc cref="KeyHistory.Version"/>
    public long Version => _history?.Version ?? (IsLive ? _run!.VersionAt(_index) : 0);

    /// <summary>Estimates the memory that a compaction frees if it removes this many revisions, or the whole key.</summary>
    public long FreedBy(long revisions, bool isDeleted) => (_history, isDeleted) switch
    {
        (null, true) => _run!.Size / _run.Count,
        (null, false) => revisions * sizeof(ulong),
        _ => (revisions * Unsafe.SizeOf<Revision>()) + (isDeleted ? KeyHistory.BaseSize + KeyLength : 0),
    };

    public static FoundKey At((object Holder, int Index) place) =>
        place.Holder is KeyHistory history ? new FoundKey(history) : new FoundKey((PackedKeyRun)place.Holder, place.Index);

    /// <inheritdoc cref="KeyHistory.GenerationOf"/>
    public (long Created, long Version)? GenerationOf(Revision put)
    {
        if (_history is not null)
        {
            return _history.GenerationOf(put);
        }

        return Newest == put ? (_run!.CreatedAt(_index), _run.VersionAt(_index)) : null;
    }

    /// <summary>
    /// Whether a put is certainly still the newest revision of the key, even in views newer than the one that this entry came
    /// from. It is false if the entry's history or run has been replaced, because later changes would not show here.
    /// </summary>
    public bool IsStillAt(Revision put) =>
        GenerationOf(put) is not null && !(_history?.IsReplaced ?? (_run!.HistoryAt(_index) is not null || _run.IsReplaced));

    /// <summary>
    /// Finds the last revision at or before a main revision. Returns false if there is none, or if it is a deletion.
    /// </summary>
    public bool TryGet(long at, out Revision revision) => _history is not null
        ? _history.TryGet(at, out revision) : _run!.TryGetBefore(_index, new Revision(at, int.MaxValue, false), out revision);

    /// <inheritdoc cref="KeyHistory.TryGetBefore"/>
    public bool TryGetBefore(long main, int sub, out Revision revision) => _history is not null
        ? _history.TryGetBefore(main, sub, out revision) : _run!.TryGetBefore(_index, new(main, sub, false), out revision);

    /// <summary>Whether the key was deleted in a main revision, even if the same transaction put it again.</summary>
    public bool IsDeletedIn(long main)
    {
        bool isPut = TryGet(main, out Revision last);
        while (isPut && last.Main == main)
        {
            isPut = TryGetBefore(main, last.Sub, out last);
        }

        return last.IsTombstone && last.Main == main;
    }

    /// <inheritdoc cref="KeyHistory.RevisionAt"/>
    public Revision? RevisionAt(int position) =>
        _history is not null ? _history.RevisionAt(position) : _run!.RevisionAt(_index, position);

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
    /// The create revision of the key's newest revision, even if that revision is after <paramref name="at"/>. The same applies
    /// to <paramref name="version"/>.
    /// </param>
    public void CopyRevisions(long at, List<Revision> revisions, out long created, out long version)
    {
        LargeAllocation.MakeRoom(revisions, _history?.Count ?? 0);
        for (int position = 0; RevisionAt(position) is { } revision && revision.Main <= at; position++)
        {
            revisions.Add(revision);
        }

        (created, version) = (Created, Version);
    }
}
