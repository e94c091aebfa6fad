using System.Runtime.InteropServices;

namespace Quorate.Storage.Bolt;

/// <summary>
/// The decoded form of a page that a write transaction changes. Unchanged keys and values still refer to the file's memory
/// mapping.
/// </summary>
internal sealed class BoltNode(bool isLeaf, ulong pageId, ulong pages)
{
    public bool IsLeaf => isLeaf;

    /// <summary>
    /// The id of the page that the node was read from. It is 0 for a new node, for the node of an inline bucket, and once the
    /// transaction has freed the page.
    /// </summary>
    public ulong PageId { get; set; } = pageId;

    public ulong Pages => pages;

    public List<Item> Items { get; } = [];

    /// <summary>True if an item was removed here or below, so that the node may have become too small.</summary>
    public bool HasShrunk { get; set; }

    /// <summary>The size of the encoded node in bytes.</summary>
    public long Size
    {
        get
        {
            long size = Page.HeaderSize;
            foreach (ref Item item in CollectionsMarshal.AsSpan(Items))
            {
                size += item.Size;
            }

            return size;
        }
    }

    /// <summary>
    /// Finds the first item whose key is greater than or equal to the given key. Exact is true if the keys are equal.
    /// </summary>
    public (int Index, bool Exact) Find(ReadOnlySpan<byte> key)
    {
        Span<Item> items = CollectionsMarshal.AsSpan(Items);

        // Most writes append at the end, because revision numbers only grow.
        if (items.Length > 0 && items[^1].Key.SequenceCompareTo(key) < 0)
        {
            return (items.Length, false);
        }

        int low = 0, high = items.Length - 1;
        while (low <= high)
        {
            int middle = (low + high) >>> 1;
            int order = items[middle].Key.SequenceCompareTo(key);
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

    public int FindChild(ReadOnlySpan<byte> key)
    {
        (int index, bool exact) = Find(key);
        return exact || index == 0 ? index : index - 1;
    }

    /// <summary>A key with its value or, in a branch, with its child.</summary>
    public unsafe struct Item
    {
        private readonly byte[]? _keyArray;

        /// <summary>
        /// The offset of the key in <c>_keyArray</c>. If there is no array, it is the key's address in the memory mapping.
        /// </summary>
        private readonly nint _keyPlace;
        private readonly int _keyLength;
        private byte[]? _valueArray;
        private byte* _valuePointer;
        private int _valueOffset;
        private int _valueLength;

        public Item(byte[] key)
            : this(new ArraySegment<byte>(key))
        {
        }

        public Item(ArraySegment<byte> key) => (_keyArray, _keyPlace, _keyLength) = (key.Array, key.Offset, key.Count);

        /// <param name="key">Bytes in the memory mapping. They are not copied.</param>
        public Item(ReadOnlySpan<byte> key)
        {
            _keyPlace = (nint)System.Runtime.CompilerServices.Unsafe.AsPointer(ref MemoryMarshal.GetReference(key));
            _keyLength = key.Length;
        }

        public bool IsBucket { get; set; }

        public ulong ChildId { get; set; }

        public BoltNode? Child { get; set; }

        public readonly ReadOnlySpan<byte> Key => _keyArray is not null
            ? _keyArray.AsSpan((int)_keyPlace, _keyLength)
            : new ReadOnlySpan<byte>((byte*)_keyPlace, _keyLength);

        public readonly ReadOnlySpan<byte> Value => _valueArray is not null
            ? _valueArray.AsSpan(_valueOffset, _valueLength)
            : new ReadOnlySpan<byte>(_valuePointer, _valueLength);

        public readonly int Size => Page.ElementSize + _keyLength + _valueLength;

        public void SetValue(ArraySegment<byte> value) =>
            (_valueArray, _valueOffset, _valueLength) = (value.Array, value.Offset, value.Count);

        /// <param name="value">Bytes in the memory mapping. They are not copied.</param>
        public void SetMappedValue(ReadOnlySpan<byte> value)
        {
            _valueArray = null;
            _valuePointer = (byte*)System.Runtime.CompilerServices.Unsafe.AsPointer(ref MemoryMarshal.GetReference(value));
            _valueLength = value.Length;
        }
    }
}
