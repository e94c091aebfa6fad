using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Proxy.Api;

/// <summary>
/// Finds the items whose key ranges may contain a key, without visiting the others. Each item is filed under a prefix that all
/// keys of its range share, so only the prefixes of the key need to be looked up. It is not thread-safe.
/// </summary>
internal sealed class RangeIndex<T>
{
    /// <summary>The items by the length of their prefix, and then by its hash code.</summary>
    private readonly Dictionary<int, Dictionary<int, HashSet<T>>> _items = [];

    public void Add(ByteString key, ByteString end, T item)
    {
        ReadOnlySpan<byte> prefix = SharedPrefix(key, end);
        Dictionary<int, HashSet<T>> ofLength = _items[prefix.Length] = _items.GetValueOrDefault(prefix.Length) ?? [];
        int hash = HashOf(prefix);
        (ofLength[hash] = ofLength.GetValueOrDefault(hash) ?? []).Add(item);
    }

    /// <summary>Removes an item that was added with the same range.</summary>
    public void Remove(ByteString key, ByteString end, T item)
    {
        ReadOnlySpan<byte> prefix = SharedPrefix(key, end);
        Dictionary<int, HashSet<T>> ofLength = _items[prefix.Length];
        int hash = HashOf(prefix);
        ofLength[hash].Remove(item);
        if (ofLength[hash].Count == 0 && ofLength.Remove(hash) && ofLength.Count == 0)
        {
            _items.Remove(prefix.Length);
        }
    }

    public void Clear() => _items.Clear();

    /// <summary>Returns all items whose ranges contain the key, and possibly others.</summary>
    public List<T> FindCandidates(ByteString key)
    {
        List<T> found = [];
        foreach ((int length, Dictionary<int, HashSet<T>> ofLength) in _items)
        {
            if (length <= key.Length && ofLength.TryGetValue(HashOf(key.Span[..length]), out HashSet<T>? items))
            {
                found.AddRange(items);
            }
        }

        return found;
    }

    private static ReadOnlySpan<byte> SharedPrefix(ByteString key, ByteString end) => end.Span switch
    {
        [0] => [],
        _ when end.IsEmpty || end.Span.SequenceEqual(KeyRanges.EndOfPrefix(key.Span)) => key.Span,
        _ => key.Span[..key.Span.CommonPrefixLength(end.Span)],
    };

    private static int HashOf(ReadOnlySpan<byte> prefix)
    {
        var hash = default(HashCode);
        hash.AddBytes(prefix);
        return hash.ToHashCode();
    }
}
