using System.Buffers.Binary;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// A sorted list of keys in a few arrays. The common prefix of all keys is stored once. The next eight bytes of each key are
/// stored as numbers in an array of their own, so a search reads adjacent memory and rarely has to compare whole keys.
/// </summary>
internal sealed class SortedKeys
{
    private readonly byte[] _prefix;
    private readonly byte[] _rests;
    private readonly int[] _ends;
    private readonly ulong[] _heads;

    /// <param name="keys">The keys in order, one directly after the other. There is at least one.</param>
    /// <param name="ends">The exclusive end of each key in <paramref name="keys"/>.</param>
    public SortedKeys(ReadOnlySpan<byte> keys, ReadOnlySpan<int> ends)
    {
        int count = ends.Length;
        ReadOnlySpan<byte> first = keys[..ends[0]], last = count < 2 ? first : keys[ends[^2]..ends[^1]];
        int common = first.CommonPrefixLength(last);
        _prefix = first[..common].ToArray();
        _rests = new byte[keys.Length - (common * count)];
        _ends = new int[count];
        _heads = new ulong[count];
        int begin = 0, end = 0;
        for (int index = 0; index < count; index++)
        {
            ReadOnlySpan<byte> rest = keys[(begin + common)..ends[index]];
            rest.CopyTo(_rests.AsSpan(end));
            _heads[index] = HeadOf(rest);
            _ends[index] = end += rest.Length;
            begin = ends[index];
        }
    }

    /// <summary>The approximate size in bytes.</summary>
    public long MemorySize =>
        _prefix.Length + _rests.Length + ((long)_ends.Length * sizeof(int)) + (_heads.Length * sizeof(ulong));

    /// <summary>The sum of the lengths of all keys.</summary>
    public long TotalLength => ((long)_prefix.Length * Count) + _rests.Length;

    public int Count => _ends.Length;

    /// <summary>Returns a copy of a key.</summary>
    public byte[] this[int index]
    {
        get
        {
            byte[] key = new byte[LengthAt(index)];
            CopyTo(index, key);
            return key;
        }
    }

    public int LengthAt(int index) => _prefix.Length + RestAt(index).Length;

    public void CopyTo(int index, Span<byte> key)
    {
        _prefix.CopyTo(key);
        RestAt(index).CopyTo(key[_prefix.Length..]);
    }

    /// <summary>Whether the key at an index equals the given one. The index must come from <see cref="LowerBound"/>.</summary>
    public bool IsAt(int index, ReadOnlySpan<byte> key) =>
        index < Count && key.Length >= _prefix.Length
        && key[_prefix.Length..].SequenceEqual(RestAt(index)) && key.StartsWith(_prefix);

    /// <summary>Returns the index of the first key that is greater than or equal to the given one.</summary>
    public int LowerBound(ReadOnlySpan<byte> key)
    {
        int order = key[..Math.Min(key.Length, _prefix.Length)].SequenceCompareTo(_prefix);
        if (key.Length < _prefix.Length || order != 0)
        {
            return order < 0 ? 0 : Count;
        }

        key = key[_prefix.Length..];
        ulong head = HeadOf(key);
        int low = 0, high = Count;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            ulong other = _heads[middle];
            if (other < head || (other == head && RestAt(middle).SequenceCompareTo(key) < 0))
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }

    /// <summary>
    /// Returns the first eight bytes as a big-endian number, which sorts like the bytes. Missing bytes count as zero.
    /// </summary>
    public static ulong HeadOf(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length >= sizeof(ulong))
        {
            return BinaryPrimitives.ReadUInt64BigEndian(bytes);
        }

        ulong head = 0;
        for (int index = 0; index < bytes.Length; index++)
        {
            head |= (ulong)bytes[index] << (56 - (8 * index));
        }

        return head;
    }

    private ReadOnlySpan<byte> RestAt(int index)
    {
        int begin = index == 0 ? 0 : _ends[index - 1];
        return _rests.AsSpan(begin, _ends[index] - begin);
    }
}
