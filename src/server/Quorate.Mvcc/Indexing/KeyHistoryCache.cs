using System.IO.Hashing;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The writer's cache of the histories that it has used lately, by a hash of their keys. Most writes change a key again, and a
/// search of the index misses the processor's cache at every step. A new history replaces the one in its slot.
/// </summary>
internal sealed class KeyHistoryCache
{
    private const int MinSlots = 256;
    private const int MaxSlots = 64 * 1024;

    private KeyHistory?[] _slots = new KeyHistory?[MinSlots];
    private int _added;

    public KeyHistory? Find(ReadOnlySpan<byte> key) =>
        _slots[SlotOf(key)] is { } history && key.SequenceEqual(history.Key) ? history : null;

    public KeyHistory Add(KeyHistory history)
    {
        if (_slots.Length < MaxSlots && ++_added > _slots.Length)
        {
            _slots = new KeyHistory?[4 * _slots.Length];
        }

        _slots[SlotOf(history.Key)] = history;
        return history;
    }

    /// <summary>Forgets the history of a key, because the index replaces or drops it.</summary>
    public void Forget(ReadOnlySpan<byte> key) => _slots[SlotOf(key)] = default;

    private int SlotOf(ReadOnlySpan<byte> key) => (int)XxHash3.HashToUInt64(key) & (_slots.Length - 1);
}
