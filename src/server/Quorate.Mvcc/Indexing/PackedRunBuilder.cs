using System.Runtime.InteropServices;

namespace Quorate.Mvcc.Indexing;

/// <summary>Packs keys into runs. The keys must be added in order.</summary>
/// <param name="length">The intended number of keys per run.</param>
internal sealed class PackedRunBuilder(int length)
{
    /// <summary>The maximum number of keys in a run.</summary>
    public const int MaxKeys = 2048;

    /// <summary>The maximum total size of the keys of a run, in bytes.</summary>
    public const int MaxBytes = 1024 * 1024;

    private readonly List<PackedRun> _runs = [];
    private readonly List<int> _ends = [];
    private readonly List<(Revision Revision, long Created, long Version)> _revisions = [];
    private readonly List<(int Index, KeyHistory History)> _histories = [];
    private byte[] _keys = new byte[length * 32];
    private int _length;
    private long _lowest = long.MaxValue;
    private long _highest;

    /// <summary>Whether the numbers are small enough to be packed. This is true in practice.</summary>
    public static bool CanPack(Revision revision, long created, long version) =>
        revision.Sub is >= 0 and <= ushort.MaxValue && version is >= 0 and <= uint.MaxValue && created >= 0
        && revision.Main - created < uint.MaxValue / 2;

    public void Add(ReadOnlySpan<byte> key, Revision revision, long created, long version) =>
        key.CopyTo(Next(key.Length, revision, created, version));

    /// <summary>Adds a live key with a history of several revisions, of which the first one is packed.</summary>
    public void Add(KeyHistory history, Revision first, long created, long version)
    {
        Add(history.Key, first, created, version);
        _histories.Add((_ends.Count - 1, history));
    }

    /// <summary>Adds keys of another run. Packs keys whose histories have only one revision left.</summary>
    public void Add(PackedRun run, int from, int to)
    {
        for (int index = from; index < to; index++)
        {
            KeyHistory? history = run.HistoryAt(index);
            if (history is { Count: 1, CanBePacked: true })
            {
                Add(history.Key, history.Newest, history.Created, history.Version);
                continue;
            }

            int size = run.Keys.LengthAt(index);
            run.Keys.CopyTo(index, Next(size, run.RevisionAt(index), run.CreatedAt(index), run.VersionAt(index)));
            if (history is not null)
            {
                _histories.Add((_ends.Count - 1, history));
            }
        }
    }

    public IReadOnlyList<PackedRun> Build()
    {
        EndRun();
        return _runs;
    }

    /// <summary>Starts a new run if necessary, and returns the space for the next key.</summary>
    private Span<byte> Next(int size, Revision revision, long created, long version)
    {
        // The create revision is never above the main revision. It is 0 in a row that "etcdutl snapshot restore" has written.
        long lowest = Math.Min(_lowest, created), highest = Math.Max(_highest, revision.Main);
        if (_ends.Count == length || _length + size > MaxBytes || highest - lowest > uint.MaxValue)
        {
            EndRun();
            (lowest, highest) = (created, revision.Main);
        }

        (_lowest, _highest) = (lowest, highest);
        if (_length + size > _keys.Length)
        {
            Array.Resize(ref _keys, Math.Max(_length + size, _keys.Length * 2));
        }

        Span<byte> room = _keys.AsSpan(_length, size);
        _length += size;
        _ends.Add(_length);
        _revisions.Add((revision, created, version));
        return room;
    }

    private void EndRun()
    {
        if (_ends.Count == 0)
        {
            return;
        }

        var revisions = new (uint, ushort, uint, uint)[_revisions.Count];
        for (int index = 0; index < revisions.Length; index++)
        {
            (Revision revision, long created, long version) = _revisions[index];
            revisions[index] = ((uint)(revision.Main - _lowest), (ushort)revision.Sub, (uint)(created - _lowest), (uint)version);
        }

        var run = new PackedRun(new SortedKeys(_keys.AsSpan(0, _length), CollectionsMarshal.AsSpan(_ends)), _lowest, revisions);
        foreach ((int index, KeyHistory history) in _histories)
        {
            run.SetHistory(index, history);
        }

        _runs.Add(run);
        _histories.Clear();
        _ends.Clear();
        _revisions.Clear();
        _length = 0;
        (_lowest, _highest) = (long.MaxValue, 0);
    }
}
