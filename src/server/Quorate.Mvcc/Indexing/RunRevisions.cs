namespace Quorate.Mvcc.Indexing;

/// <summary>The puts and earlier revisions of the keys of the next packed run, column by column, as its arrays will be.</summary>
/// <param name="keys">The expected number of keys.</param>
internal sealed class RunRevisions(int keys)
{
    /// <summary>The main revision of each key's last put.</summary>
    public List<long> Mains { get; } = new(keys);

    /// <summary>The sub-revision of each key's last put.</summary>
    public List<ushort> Subs { get; } = new(keys);

    public List<long> Created { get; } = new(keys);

    public List<uint> Versions { get; } = new(keys);

    /// <summary>The main revisions before each key's last put, key by key.</summary>
    public List<long> EarlierMains { get; } = [];

    /// <summary>Their sub-revisions; the bitwise complement for a tombstone.</summary>
    public List<int> EarlierSubs { get; } = [];

    /// <summary>The exclusive end of each key's earlier revisions.</summary>
    public List<ushort> EarlierEnds { get; } = new(keys);

    /// <summary>Adds the revisions of a key, which end with its last put.</summary>
    public void Add(ReadOnlySpan<Revision> revisions, long created, long version)
    {
        Mains.Add(revisions[^1].Main);
        Subs.Add((ushort)revisions[^1].Sub);
        Created.Add(created);
        Versions.Add((uint)version);
        foreach (Revision earlier in revisions[..^1])
        {
            EarlierMains.Add(earlier.Main);
            EarlierSubs.Add(earlier.IsTombstone ? ~earlier.Sub : earlier.Sub);
        }

        EarlierEnds.Add((ushort)EarlierMains.Count);
    }

    public void Clear()
    {
        Mains.Clear();
        Subs.Clear();
        Created.Clear();
        Versions.Clear();
        EarlierMains.Clear();
        EarlierSubs.Clear();
        EarlierEnds.Clear();
    }
}
