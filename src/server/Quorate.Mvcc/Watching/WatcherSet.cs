using Quorate.Mvcc.Backing;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Finds the watchers of a key. Watchers of single keys and of prefixes are found by hash lookups. All other ranges are checked
/// one by one; watchers of the same range share one check.
/// </summary>
internal sealed class WatcherSet
{
    private readonly Dictionary<byte[], List<Watcher>> _byKey = new(ByteOrder.Instance);
    private readonly Dictionary<byte[], List<Watcher>> _byPrefix = new(ByteOrder.Instance);
    private readonly SortedDictionary<int, int> _prefixesByLength = [];
    private readonly Dictionary<string, (KeyRange Range, List<Watcher> Watchers)> _byRange = [];

    public int Count { get; private set; }

    public void Add(Watcher watcher)
    {
        Count++;
        KeyRange range = watcher.Range;
        if (range.IsSingleKey)
        {
            Add(_byKey, watcher);
            return;
        }

        if (IsPrefix(range))
        {
            if (Add(_byPrefix, watcher))
            {
                _prefixesByLength[range.Start.Length] = _prefixesByLength.GetValueOrDefault(range.Start.Length) + 1;
            }

            return;
        }

        string name = NameOf(range);
        if (!_byRange.TryGetValue(name, out (KeyRange, List<Watcher> Watchers) group))
        {
            _byRange[name] = group = (range, new List<Watcher>(1));
        }

        group.Watchers.Add(watcher);
    }

    public void Remove(Watcher watcher)
    {
        KeyRange range = watcher.Range;
        if (range.IsSingleKey)
        {
            Remove(_byKey, watcher);
        }
        else if (IsPrefix(range))
        {
            if (Remove(_byPrefix, watcher) && --_prefixesByLength[range.Start.Length] == 0)
            {
                _prefixesByLength.Remove(range.Start.Length);
            }
        }
        else if (_byRange.TryGetValue(NameOf(range), out (KeyRange, List<Watcher> Watchers) group)
            && group.Watchers.Remove(watcher))
        {
            Count--;
            if (group.Watchers.Count == 0)
            {
                _byRange.Remove(NameOf(range));
            }
        }
    }

    /// <summary>Adds all watchers whose range contains the key to the list.</summary>
    public void Find(ReadOnlySpan<byte> key, List<Watcher> into)
    {
        if (_byKey.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out List<Watcher>? watchers))
        {
            into.AddRange(watchers);
        }

        Dictionary<byte[], List<Watcher>>.AlternateLookup<ReadOnlySpan<byte>> prefixes =
            _byPrefix.GetAlternateLookup<ReadOnlySpan<byte>>();
        foreach (int length in _prefixesByLength.Keys)
        {
            if (length > key.Length)
            {
                break;
            }

            if (prefixes.TryGetValue(key[..length], out List<Watcher>? ofPrefix))
            {
                into.AddRange(ofPrefix);
            }
        }

        foreach ((KeyRange range, List<Watcher> ofRange) in _byRange.Values)
        {
            if (range.Contains(key))
            {
                into.AddRange(ofRange);
            }
        }
    }

    private static bool IsPrefix(KeyRange range) =>
        !range.IsOpen && KeyRange.EndOfPrefix(range.Start).AsSpan().SequenceEqual(range.End);

    /// <summary>Returns true if the watcher is the first one of its key or prefix.</summary>
    private static bool Add(Dictionary<byte[], List<Watcher>> group, Watcher watcher)
    {
        bool isFirst = !group.TryGetValue(watcher.Range.Start, out List<Watcher>? watchers);
        if (isFirst)
        {
            group[watcher.Range.Start] = watchers = new List<Watcher>(1);
        }

        watchers!.Add(watcher);
        return isFirst;
    }

    /// <summary>Returns true if the watcher was the last one of its key or prefix.</summary>
    private bool Remove(Dictionary<byte[], List<Watcher>> group, Watcher watcher)
    {
        if (!group.TryGetValue(watcher.Range.Start, out List<Watcher>? watchers) || !watchers.Remove(watcher))
        {
            return false;
        }

        Count--;
        return watchers.Count == 0 && group.Remove(watcher.Range.Start);
    }

    private static string NameOf(KeyRange range) => $"{Convert.ToHexString(range.Start)}-{Convert.ToHexString(range.End)}";
}
