using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Quorate.Storage.Bolt;

/// <summary>
/// A branch or leaf page in the memory mapping (spec 05 §4.3). Every access is checked against the end of the page, so a damaged
/// file causes an exception that names the page, never an access to memory outside of it.
/// </summary>
internal readonly unsafe struct Page
{
    public const int HeaderSize = 16;
    public const int ElementSize = 16;

    private readonly byte* _start;
    private readonly long _length;
    private readonly BoltDatabase _database;
    private readonly ulong _id;

    private Page(BoltDatabase database, byte* start, long length, ulong id)
    {
        _database = database;
        _start = start;
        _length = length;
        _id = id;
        Count = *(ushort*)(start + 10);
        Kind = (PageKind)(*(ushort*)(start + 8));
        if (Kind is not (PageKind.Branch or PageKind.Leaf))
        {
            throw Damaged($"branch or leaf page expected, found flags {(ushort)Kind:x}");
        }

        if (HeaderSize + (Count * (long)ElementSize) > length)
        {
            throw Damaged($"{Count} elements do not fit");
        }
    }

    public PageKind Kind { get; }

    public int Count { get; }

    public ulong Id => _id;

    /// <summary>The number of consecutive pages that this node occupies, overflow pages included.</summary>
    public ulong Pages => (ulong)(_length / _database.PageSize);

    /// <summary>
    /// The number of bytes in use, up to the end of the last element's data. The data is stored in the order of the elements.
    /// </summary>
    public long UsedLength => Count switch
    {
        0 => HeaderSize,
        int count when IsLeaf => End(Value(count - 1)),
        int count => End(Key(count - 1)),
    };

    public bool IsLeaf => Kind == PageKind.Leaf;

    /// <summary>
    /// Returns a page of the file. It first verifies the page's checksum, unless that was done since the page was written and
    /// since the last <c>BoltDatabase.Recheck</c>.
    /// </summary>
    public static Page At(BoltDatabase database, byte* mapping, ulong id, ulong highWater)
    {
        if (id < 2 || id >= highWater)
        {
            throw database.Damaged(id, $"page {id} is out of bounds, the high-water mark is {highWater}");
        }

        if (!database.Checksums.IsChecked(id))
        {
            database.Reader.CheckPage(id, highWater);
        }

        byte* start = mapping + ((long)id * database.PageSize);
        ulong found = *(ulong*)start;
        ulong pages = 1UL + *(uint*)(start + 12);
        if (found != id)
        {
            throw database.Damaged(id, $"page {id} says that it is page {found}");
        }

        if (pages > highWater - id)
        {
            throw database.Damaged(id, $"page {id} with {pages - 1} more is out of bounds, the high-water mark is {highWater}");
        }

        return new Page(database, start, (long)pages * database.PageSize, id);
    }

    /// <summary>Returns the page that an inline bucket has in its value.</summary>
    public static Page Inline(BoltDatabase database, byte* start, long length, ulong outer) =>
        length >= HeaderSize
            ? new Page(database, start, length, outer)
            : throw database.Damaged(outer, "an inline bucket is too short");

    public ReadOnlySpan<byte> Key(int index) => IsLeaf
        ? Slice(Element(index), *(uint*)(Element(index) + 4), 0, *(uint*)(Element(index) + 8))
        : Slice(Element(index), *(uint*)Element(index), 0, *(uint*)(Element(index) + 4));

    public ReadOnlySpan<byte> Value(int index) =>
        Slice(Element(index), *(uint*)(Element(index) + 4), *(uint*)(Element(index) + 8), *(uint*)(Element(index) + 12));

    /// <summary>Whether the value of an element is a bucket.</summary>
    public bool IsBucket(int index) => (*(uint*)Element(index) & 1) != 0;

    public ulong Child(int index) => *(ulong*)(Element(index) + 8);

    /// <summary>
    /// Finds the first element whose key is greater than or equal to the given key. Exact is true if they are equal.
    /// </summary>
    public (int Index, bool Exact) Find(ReadOnlySpan<byte> key)
    {
        int low = 0, high = Count - 1;
        bool hasPrefix = BinaryPrimitives.TryReadUInt64BigEndian(key, out ulong prefix);
        while (low <= high)
        {
            int middle = (low + high) >>> 1;
            ReadOnlySpan<byte> other = Key(middle);

            // The first eight bytes nearly always decide: in "key", the largest bucket, they are the revision.
            int order = hasPrefix && BinaryPrimitives.TryReadUInt64BigEndian(other, out ulong first) && first != prefix
                ? first.CompareTo(prefix)
                : other.SequenceCompareTo(key);
            if (order == 0)
            {
                return (middle, true);
            }

            if (order < 0)
            {
                low = middle + 1;
            }
            else
            {
                high = middle - 1;
            }
        }

        return (low, false);
    }

    /// <summary>
    /// Looks a key up in a leaf. It reads as few keys as it can: they lie between the values, so each one misses the processor's
    /// cache.
    /// </summary>
    /// <param name="guess">From <see cref="GuessIndex"/> of the branch above.</param>
    public bool TryGetValue(scoped ReadOnlySpan<byte> key, ulong guess, out ReadOnlySpan<byte> value)
    {
        (int index, bool exact) = guess < (ulong)Count && Key((int)guess).SequenceEqual(key) ? ((int)guess, true) : Find(key);
        value = exact ? Value(index) : default;
        return exact;
    }

    /// <summary>
    /// Guesses the index of a key in a child of this branch. The keys of "key", the largest bucket, begin with their revision and
    /// end with their number within it, and both are consecutive until a compaction. So the index is often the difference in the
    /// first of these in which the key differs from the child's first key.
    /// </summary>
    public ulong GuessIndex(ReadOnlySpan<byte> key, int child)
    {
        ReadOnlySpan<byte> first = Count == 0 ? key : Key(child);
        return PrefixOf(key) - PrefixOf(first) is not 0 and ulong revisions ? revisions : SuffixOf(key) - SuffixOf(first);
    }

    /// <summary>Prefetches the key that <see cref="TryGetValue"/> reads first.</summary>
    public void PrefetchKey(ulong guess)
    {
        if (Count > 0)
        {
            ReadOnlySpan<byte> key = Key(guess < (ulong)Count ? (int)guess : (Count - 1) / 2);
            CpuPrefetch.Prefetch(_start + End(key) - key.Length, key.Length);
        }
    }

    /// <summary>Returns the index of the child that contains the key, if the tree has the key.</summary>
    public int FindChild(ReadOnlySpan<byte> key)
    {
        (int index, bool exact) = Find(key);
        return exact || index == 0 ? index : index - 1;
    }

    private static ulong PrefixOf(ReadOnlySpan<byte> key) => key.Length < 8 ? 0 : BinaryPrimitives.ReadUInt64BigEndian(key);

    private static ulong SuffixOf(ReadOnlySpan<byte> key) => key.Length < 8 ? 0 : PrefixOf(key[^8..]);

    private long End(ReadOnlySpan<byte> last) => (byte*)Unsafe.AsPointer(ref MemoryMarshal.GetReference(last))
        + last.Length - _start;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private byte* Element(int index) => (uint)index < (uint)Count
        ? _start + HeaderSize + (index * (long)ElementSize)
        : throw Damaged($"element {index} of {Count}");

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ReadOnlySpan<byte> Slice(byte* element, uint position, uint skip, uint length)
    {
        long start = element - _start + position + skip;
        return start + length <= _length && length <= int.MaxValue
            ? MemoryMarshal.CreateReadOnlySpan(ref *(_start + start), (int)length)
            : throw Damaged($"an element reaches to {start + length}, beyond the page's {_length} bytes");
    }

    private BoltException Damaged(string what) => _database.Damaged(_id, what);
}
