using System.Numerics;
using System.Runtime.InteropServices;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// An immutable array of main revisions, in little more than four bytes each, however large they are and however far apart.
/// </summary>
/// <remarks>
/// Each element stores the lower half of its 64 bits. The upper half changes only with a recovery, or after 2^32 writes. So the
/// array lists each upper half once, and an element selects its own with as few bits as that list needs: none in most arrays, and
/// two where keys from before and after two recoveries are neighbours.
/// </remarks>
internal readonly struct MainRevisionArray
{
    private readonly uint[] _lowerHalves;

    /// <summary>The upper half of the first element.</summary>
    private readonly int _firstUpperHalf;

    /// <summary>The bits of a selector. It is a power of two, so that none spans two words, or 0 if none is needed.</summary>
    private readonly int _selectorBits;

    private readonly int[]? _upperHalves;
    private readonly ulong[]? _selectors;

    public MainRevisionArray(ReadOnlySpan<long> revisions)
    {
        _lowerHalves = revisions.IsEmpty ? [] : new uint[revisions.Length];
        _firstUpperHalf = revisions.IsEmpty ? 0 : UpperHalfOf(revisions[0]);
        List<int>? upperHalves = null;
        for (int index = 0; index < revisions.Length; index++)
        {
            _lowerHalves[index] = (uint)revisions[index];
            int upper = UpperHalfOf(revisions[index]);
            if (upper != _firstUpperHalf && !CollectionsMarshal.AsSpan(upperHalves ??= [_firstUpperHalf]).Contains(upper))
            {
                upperHalves.Add(upper);
            }
        }

        if (upperHalves is null)
        {
            return;
        }

        _upperHalves = [.. upperHalves];
        _selectorBits = (int)BitOperations.RoundUpToPowerOf2((uint)BitOperations.Log2((uint)upperHalves.Count - 1) + 1);
        _selectors = new ulong[((revisions.Length * _selectorBits) + 63) / 64];
        for (int index = 0; index < revisions.Length; index++)
        {
            int bit = index * _selectorBits;
            _selectors[bit / 64] |= (ulong)_upperHalves.AsSpan().IndexOf(UpperHalfOf(revisions[index])) << (bit % 64);
        }
    }

    public int Length => _lowerHalves.Length;

    /// <summary>The memory of the elements in bytes, without the headers of the arrays.</summary>
    public int Bytes => (sizeof(uint) * (Length + (_upperHalves?.Length ?? 0))) + (sizeof(ulong) * (_selectors?.Length ?? 0));

    public long this[int index] => ((long)UpperHalfAt(index) << 32) | _lowerHalves[index];

    private static int UpperHalfOf(long revision) => (int)(revision >> 32);

    private int UpperHalfAt(int index)
    {
        if (_selectors is null)
        {
            return _firstUpperHalf;
        }

        uint bit = (uint)(index * _selectorBits);
        return _upperHalves![(_selectors[bit / 64] >> (int)(bit % 64)) & ((1UL << _selectorBits) - 1)];
    }
}
