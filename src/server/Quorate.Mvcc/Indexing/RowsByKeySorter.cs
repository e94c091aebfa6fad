using System.IO.Hashing;
using System.Runtime.InteropServices;
using Quorate.Storage;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// Sorts rows by their keys. It collects each key once with its revisions, and sorts the keys at the end, which takes a fraction
/// of the time of adding them to an index one by one.
/// </summary>
/// <remarks>
/// Keys and revisions lie outside of the managed heap, so that their memory is returned at once. A "place" is the offset of a
/// <see cref="LoadedKey"/> in <c>_keys</c>; the key's bytes follow it.
/// </remarks>
internal sealed unsafe class RowsByKeySorter : ISortedKeyReader, IDisposable
{
    /// <summary>A group of fewer keys than this is sorted by comparing whole keys, instead of eight bytes at a time.</summary>
    private const int FewKeys = 24;

    /// <summary>
    /// After this many divisions by the next eight bytes, a group of any size is sorted by comparing whole keys.
    /// </summary>
    private const int MaxSplits = 64;

    /// <summary>
    /// The mask of the bits in a slot of the hash table that hold the key's place (its offset in <c>_keys</c>) plus one, so that
    /// 0 can mean an empty slot. The remaining bits are taken from the key's hash.
    /// </summary>
    private const long PlaceBits = (1L << 40) - 1;

    private const long FirstCapacity = 64 * 1024;

    /// <summary>
    /// The minimum size in bytes of a buffer that has outgrown its first capacity. glibc always gives a block of this size its
    /// own memory mapping, so only the pages in use take memory, and freeing returns them to the system. Smaller blocks are
    /// copied as they grow, and stay with the process after they are freed, which a small container has no room for.
    /// </summary>
    private const long MappedCapacity = 33 << 20;

    private readonly long _seed = Random.Shared.NextInt64();
    private readonly Comparison<long> _compare;
    private byte* _keys;
    private long _length;
    private long _keysCapacity;
    private int _count;
    private int _current = -1;
    private LoadedRevision* _revisions;
    private long _revisionsCapacity;
    private int _revisionCount;

    /// <summary>A hash table of the keys with linear probing; 0 is an empty slot.</summary>
    private long* _slots;
    private long _slotCount;

    public RowsByKeySorter() => _compare = (one, other) => KeyAt(one).SequenceCompareTo(KeyAt(other));

    /// <summary>
    /// The native memory in bytes that the added rows and the hash table use, without spare capacity of the buffers.
    /// </summary>
    public long Size => _length + ((long)_revisionCount * sizeof(LoadedRevision)) + (_slotCount * sizeof(long));

    public ReadOnlySpan<byte> Key => KeyAt(_slots[_current]);

    /// <summary>Adds a row. Rows must be added in the order of their revisions.</summary>
    public void Add(ReadOnlySpan<byte> key, Revision revision, long created, long version, long lease)
    {
        if (_count >= _slotCount * 3 / 4)
        {
            Rehash();
        }

        long* slot = FindSlot(key, out long hashBits);
        int earlier = -1;
        if (*slot == 0)
        {
            *slot = hashBits | (_length + 1);
            _keys = (byte*)Reserve(_keys, ref _keysCapacity, _length + SizeOf(key.Length));
            key.CopyTo(new Span<byte>(_keys + _length + sizeof(LoadedKey), key.Length));
            _length += SizeOf(key.Length);
            _count = checked(_count + 1);
        }
        else
        {
            earlier = checked(_revisionCount++);
            _revisions = (LoadedRevision*)Reserve(_revisions, ref _revisionsCapacity, (earlier + 1L) * sizeof(LoadedRevision));
            _revisions[earlier] = At(PlaceIn(*slot))->Newest;
        }

        int sub = revision.IsTombstone ? ~revision.Sub : revision.Sub;
        *At(PlaceIn(*slot)) = new LoadedKey(new LoadedRevision(revision.Main, sub, earlier), created, version, lease, key.Length);
    }

    /// <summary>Sorts the keys. No row may be added afterwards.</summary>
    public void Sort()
    {
        // The hash table is no longer needed, so reuse its memory for the array that is sorted: the offsets of all keys in _keys.
        for (long place = 0, index = 0; place < _length; place += SizeOf(At(place)->Length))
        {
            _slots[index++] = place;
        }

        Sort(new Span<long>(_slots, _count), 0, 0);
    }

    public bool MoveNext() => ++_current < _count;

    public (long Created, long Version, long? Lease) Read(List<Revision> revisions)
    {
        LoadedKey key = *At(_slots[_current]);
        int count = revisions.Count + 1;
        for (int earlier = key.Newest.Earlier; earlier >= 0; earlier = _revisions[earlier].Earlier)
        {
            count++;
        }

        LargeAllocation.GrowTo(revisions, count);
        CollectionsMarshal.SetCount(revisions, count);
        revisions[--count] = key.Newest.Revision;
        for (int earlier = key.Newest.Earlier; earlier >= 0; earlier = _revisions[earlier].Earlier)
        {
            revisions[--count] = _revisions[earlier].Revision;
        }

        return (key.Created, key.Version, key.Lease);
    }

    public void Dispose()
    {
        NativeMemory.Free(_keys);
        NativeMemory.Free(_revisions);
        NativeMemory.Free(_slots);
        _keys = null;
        _revisions = null;
        _slots = null;
    }

    private static void* Reserve(void* memory, ref long capacity, long needed)
    {
        if (needed <= capacity)
        {
            return memory;
        }

        capacity = Math.Max(needed, Math.Max(capacity * 3 / 2, capacity == 0 ? FirstCapacity : MappedCapacity));
        return NativeMemory.Realloc(memory, (nuint)capacity);
    }

    private static long SizeOf(int keyLength) => sizeof(LoadedKey) + (long)keyLength;

    private static long PlaceIn(long slot) => (slot & PlaceBits) - 1;

    private LoadedKey* At(long place) => (LoadedKey*)(_keys + place);

    private ReadOnlySpan<byte> KeyAt(long place) => new(At(place) + 1, At(place)->Length);

    /// <summary>Returns the slot of a key, or the empty one where it belongs.</summary>
    private long* FindSlot(ReadOnlySpan<byte> key, out long hashBits)
    {
        long hash = (long)XxHash3.HashToUInt64(key, _seed);
        hashBits = hash & ~PlaceBits;
        for (long index = hash; ; index++)
        {
            long* slot = _slots + (index & (_slotCount - 1));
            if (*slot == 0 || ((*slot & ~PlaceBits) == hashBits && KeyAt(PlaceIn(*slot)).SequenceEqual(key)))
            {
                return slot;
            }
        }
    }

    private void Rehash()
    {
        _slotCount = Math.Max(2 * _slotCount, 1024);
        _slots = (long*)NativeMemory.Realloc(_slots, (nuint)(_slotCount * sizeof(long)));
        NativeMemory.Clear(_slots, (nuint)(_slotCount * sizeof(long)));
        for (long place = 0; place < _length; place += SizeOf(At(place)->Length))
        {
            long* slot = FindSlot(KeyAt(place), out long hashBits);
            *slot = hashBits | (place + 1);
        }
    }

    /// <summary>
    /// Sorts keys, given by their offsets in <c>_keys</c>, whose first <paramref name="depth"/> bytes are equal. It compares the
    /// next eight bytes as one number, and then sorts each group with equal numbers by the eight bytes after them.
    /// </summary>
    private void Sort(Span<long> places, int depth, int splits)
    {
        if (places.Length < FewKeys || splits == MaxSplits)
        {
            places.Sort(_compare);
            return;
        }

        depth = SkipCommon(places, depth);
        ulong* memory = (ulong*)NativeMemory.Alloc((nuint)places.Length * sizeof(ulong));
        var heads = new Span<ulong>(memory, places.Length);
        try
        {
            for (int index = 0; index < places.Length; index++)
            {
                ReadOnlySpan<byte> key = KeyAt(places[index]);
                heads[index] = SortedKeys.HeadOf(key[Math.Min(depth, key.Length)..]);
            }

            heads.Sort(places);
            for (int index = 0, next; index < places.Length; index = next)
            {
                for (next = index + 1; next < places.Length && heads[next] == heads[index]; next++)
                {
                }

                // If all eight bytes are equal in all keys, some may end here while others continue with zero bytes. Only
                // comparing whole keys can distinguish them, and passing MaxSplits selects that.
                Sort(places[index..next], depth + sizeof(ulong), next - index == places.Length ? MaxSplits : splits + 1);
            }
        }
        finally
        {
            NativeMemory.Free(memory);
        }
    }

    /// <summary>Returns the length of the prefix that all these keys share, but at least <paramref name="depth"/>.</summary>
    private int SkipCommon(Span<long> places, int depth)
    {
        ReadOnlySpan<byte> common = KeyAt(places[0]);
        for (int index = 1; index < places.Length && common.Length > depth; index++)
        {
            common = common[..common.CommonPrefixLength(KeyAt(places[index]))];
        }

        return Math.Max(common.Length, depth);
    }

    /// <summary>One revision of a key, in a linked list that leads from the newest to the oldest.</summary>
    /// <param name="Sub">The sub-revision; its bitwise complement for a deletion.</param>
    /// <param name="Earlier">The index of the key's previous revision in <c>_revisions</c>; -1 if there is none.</param>
    [StructLayout(LayoutKind.Sequential, Pack = 1)]
    private readonly record struct LoadedRevision(long Main, int Sub, int Earlier)
    {
        public Revision Revision => new(Main, Sub < 0 ? ~Sub : Sub, Sub < 0);
    }

    /// <summary>
    /// The record before a key's bytes in <c>_keys</c>: the revision, create revision, version and lease of its newest row, and
    /// the key's length in bytes.
    /// </summary>
    [StructLayout(LayoutKind.Sequential, Pack = 1)]
    private readonly record struct LoadedKey(LoadedRevision Newest, long Created, long Version, long Lease, int Length);
}
