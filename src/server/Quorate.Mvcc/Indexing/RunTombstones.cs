namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The tombstones of a packed run, in eight bytes for each of its keys: 37 bits for the distance from the main revision of the
/// first tombstone, and 27 for the sub-revision. One writer adds each with a volatile write, and readers use no lock.
/// </summary>
/// <remarks>
/// A compaction removes tombstones, and a recovery compacts all that precedes its jump. The tombstones of a run are therefore
/// close to each other, even if its keys were put long ago.
/// </remarks>
/// <param name="first">The main revision of the first tombstone that will be added.</param>
internal sealed class RunTombstones(int keys, long first)
{
    private const int SubBits = 27;
    private const int MaxSub = (1 << SubBits) - 1;
    private const long Reach = 1L << (63 - SubBits);

    /// <summary>Every tombstone that fits is above this revision, so 0 bits can mean "no tombstone".</summary>
    private readonly long _origin = first - Reach;

    private readonly ulong[] _bits = new ulong[keys];

    public Revision? this[int index] => Volatile.Read(ref _bits[index]) is not 0 and ulong bits
        ? new Revision(MainOf(bits), (int)bits & MaxSub, true) : null;

    /// <summary>Whether a tombstone fits into a run whose first one has the main revision <paramref name="first"/>.</summary>
    public static bool Fits(Revision tombstone, long first) =>
        Math.Abs(tombstone.Main - first) < Reach && tombstone.Sub is >= 0 and <= MaxSub;

    public bool Fits(Revision tombstone) => Fits(tombstone, _origin + Reach);

    /// <summary>Adds a tombstone that fits.</summary>
    public void Set(int index, Revision tombstone) =>
        Volatile.Write(ref _bits[index], ((ulong)(tombstone.Main - _origin) << SubBits) | (uint)tombstone.Sub);

    /// <summary>Returns how many keys before an index have a tombstone at or before a main revision.</summary>
    public int Count(int end, long at)
    {
        int count = 0;
        foreach (ulong bits in _bits.AsSpan(0, end))
        {
            count += bits != 0 && MainOf(bits) <= at ? 1 : 0;
        }

        return count;
    }

    private long MainOf(ulong bits) => _origin + (long)(bits >> SubBits);
}
