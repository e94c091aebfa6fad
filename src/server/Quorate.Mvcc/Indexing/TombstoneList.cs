namespace Quorate.Mvcc.Indexing;

/// <summary>
/// A compact list of consecutive deletions in one revision. A small request can delete any number of keys, and all members apply
/// it at the same time, so copies of the keys could exhaust the memory of all of them. The list therefore refers to the keys in
/// the index, which takes two bytes for a packed key. Rows and events are created from it as they are read. One thread fills the
/// list before others read it.
/// </summary>
internal sealed class TombstoneList(long revision)
{
    /// <summary>
    /// For each key, its index in <see cref="_packed"/>, or the bitwise complement of its index in <see cref="_loose"/>.
    /// </summary>
    private readonly List<short> _places = [];

    private readonly List<byte[]> _loose = [];
    private SortedKeys? _packed;

    public long Revision => revision;

    public int Count => _places.Count;

    /// <summary>The sum of the lengths of the keys.</summary>
    public long KeyBytes { get; private set; }

    /// <summary>The bytes that the list keeps in memory if the index drops its keys.</summary>
    public long KeptBytes { get; private set; }

    public byte[] this[int index] => _places[index] is var place && place < 0 ? _loose[~place] : _packed![place];

    /// <summary>
    /// Adds a deleted key. Returns false if the caller must begin a new list, because this one is full or refers to another
    /// packed run.
    /// </summary>
    public bool TryAdd(in FoundKey key)
    {
        if (key.Place is not (PackedKeyRun run, int index))
        {
            return TryAdd(key.Key);
        }

        KeptBytes += _packed is null ? run.Keys.MemorySize : 0;
        if ((_packed ??= run.Keys) != run.Keys)
        {
            _places.TrimExcess();
            return false;
        }

        _places.Add((short)index);
        KeyBytes += key.KeyLength;
        return true;
    }

    /// <inheritdoc cref="TryAdd(in FoundKey)"/>
    public bool TryAdd(byte[] key)
    {
        const int ArraySize = 40;
        if (_loose.Count == PackedRunBuilder.MaxKeys)
        {
            return false;
        }

        if (_loose.Count == 64 && _packed is null)
        {
            // A list that has grown this far will probably become full. Allocate all its room now, because repeated doubling
            // would only leave garbage.
            _loose.Capacity = _places.Capacity = PackedRunBuilder.MaxKeys;
        }

        _places.Add((short)~_loose.Count);
        _loose.Add(key);
        (KeyBytes, KeptBytes) = (KeyBytes + key.Length, KeptBytes + ArraySize + key.Length);
        return true;
    }
}
