namespace Quorate.Mvcc.Indexing;

/// <summary>
/// A run of consecutive keys that have a single revision each. Most keys of a large store are in such runs: a key needs only a
/// few more bytes than its own length, and there are few objects for the garbage collector to visit. A key that is changed later
/// gets a history next to the run. The history contains the packed revision, too, so it is valid for all readers.
/// </summary>
/// <remarks>
/// The packed data never change. Only the writer adds histories, with volatile writes after a history is complete. Readers use no
/// lock; a reader that does not yet see a new history uses the packed revision, which is correct for its revision. A history
/// is replaced only in a <see cref="Copy"/> that no reader has yet.
/// </remarks>
internal sealed class PackedRun
{
    private readonly long _lowest;
    private readonly uint[] _mains;
    private readonly ushort[]? _subs;
    private readonly uint[]? _created;
    private readonly uint[]? _versions;
    private KeyHistory?[]? _histories;

    /// <param name="revisions">
    /// The revision, create revision and version of each key. <paramref name="lowest"/> is subtracted from the main revisions and
    /// create revisions, so that they fit into 32 bits.
    /// </param>
    public PackedRun(SortedKeys keys, long lowest, ReadOnlySpan<(uint Main, ushort Sub, uint Created, uint Version)> revisions)
    {
        Keys = keys;
        First = keys[0];
        _lowest = lowest;
        _mains = new uint[revisions.Length];
        for (int index = 0; index < revisions.Length; index++)
        {
            (uint main, ushort sub, uint created, uint version) = revisions[index];
            _mains[index] = main;
            if (sub != 0)
            {
                (_subs ??= new ushort[revisions.Length])[index] = sub;
            }

            if (created != main || version != 1)
            {
                if (_versions is null)
                {
                    // All keys before this one have the version 1.
                    _created = _mains.ToArray();
                    _versions = new uint[revisions.Length];
                    _versions.AsSpan(0, index).Fill(1);
                }
            }

            if (_versions is not null)
            {
                _created![index] = created;
                _versions[index] = version;
            }
        }
    }

    public SortedKeys Keys { get; }

    public byte[] First { get; }

    /// <summary>The epoch in which this copy was made, as for <see cref="KeyNode"/>; -1 if it is no copy.</summary>
    public long Epoch { get; private set; } = -1;

    public int Count => _mains.Length;

    public Revision RevisionAt(int index) => new(_lowest + _mains[index], _subs?[index] ?? 0, false);

    public long CreatedAt(int index) => _lowest + (_created ?? _mains)[index];

    public long VersionAt(int index) => _versions?[index] ?? 1;

    /// <summary>The number of keys that have a history. Only the writer may read it.</summary>
    public int HistoryCount { get; private set; }

    /// <summary>Returns the history of a key that was changed after it was packed; null for all others.</summary>
    public KeyHistory? HistoryAt(int index) =>
        Volatile.Read(ref _histories) is { } histories ? Volatile.Read(ref histories[index]) : null;

    /// <summary>Sets the history of a key. Only the writer may call it.</summary>
    public void SetHistory(int index, KeyHistory history)
    {
        if (_histories is null)
        {
            Volatile.Write(ref _histories, new KeyHistory?[Count]);
        }

        HistoryCount += _histories![index] is null ? 1 : 0;
        Volatile.Write(ref _histories[index], history);
    }

    /// <summary>Returns a run with the same packed data and a list of histories of its own.</summary>
    public PackedRun Copy(long epoch)
    {
        var copy = (PackedRun)MemberwiseClone();
        copy._histories = _histories?.ToArray();
        copy.Epoch = epoch;
        return copy;
    }
}
