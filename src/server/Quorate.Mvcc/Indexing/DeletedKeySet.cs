using System.Numerics;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The keys of a packed run that were deleted, in the run or in their histories. A key stays in the set if it is put again,
/// because readers then find it in the <see cref="KeyHistoryTree"/>. One writer adds keys, and readers use no lock.
/// </summary>
internal sealed class DeletedKeySet(int keys)
{
    private readonly ulong[] _bits = new ulong[(keys + 63) / 64];
    private long _lastDeletion;

    public void Add(int index, long revision)
    {
        Volatile.Write(ref _lastDeletion, Math.Max(_lastDeletion, revision));
        Volatile.Write(ref _bits[index / 64], _bits[index / 64] | (1UL << (index % 64)));
    }

    /// <summary>
    /// Returns the first index from <paramref name="from"/> on that is not in the set, but at most <paramref name="end"/>. It
    /// skips nothing if any key was deleted after the revision <paramref name="deletedBy"/>.
    /// </summary>
    public int Skip(int from, int end, long deletedBy)
    {
        int index = from;
        while (index < end)
        {
            // The writer stores the revision before the bit. So the revision that is read after a word covers all its bits.
            int deleted = BitOperations.TrailingZeroCount(~(Volatile.Read(ref _bits[index / 64]) >> (index % 64)));
            if (deleted == 0 || Volatile.Read(ref _lastDeletion) > deletedBy)
            {
                break;
            }

            index += deleted;
        }

        return Math.Min(index, end);
    }
}
