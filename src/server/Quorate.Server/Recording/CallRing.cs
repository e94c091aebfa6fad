using System.Buffers;
using System.Runtime.InteropServices;
using Kind = Quorate.Protocol.Observing.CallRecord.Types.Kind;

namespace Quorate.Server.Recording;

/// <summary>
/// The latest records of one kind. When they outgrow their memory, it frees a quarter of it at once, which costs far less per
/// call than to keep an index. It is not thread-safe.
/// </summary>
/// <param name="weight">The memory that records may keep after that, in bytes.</param>
/// <param name="collapses">
/// Whether to collapse old records before any is discarded: of calls that repeat each other, only the last stays, with their
/// number. So heartbeats displace nothing but themselves.
/// </param>
internal sealed class CallRing(Kind kind, int weight, bool collapses = false)
{
    private readonly List<Entry> _entries = [];
    private long _weight;

    public Kind Kind => kind;

    /// <summary>The time of the newest discarded record.</summary>
    public DateTime? Horizon { get; private set; }

    /// <summary>Returns the entries, the oldest first.</summary>
    public Entry[] ToArray() => [.. _entries];

    public void Add(FinishedCall call, long number, int bytes)
    {
        _entries.Add(new Entry(call, number, collapses ? call.Signature() : 0, bytes));
        _weight += bytes;
        if (_weight > weight + (weight / 3))
        {
            Shrink();
        }
    }

    private void Shrink()
    {
        Span<Entry> entries = CollectionsMarshal.AsSpan(_entries);
        (int unused, long freed) = collapses ? Collapse(entries[..^(entries.Length / 4)]) : default;
        int first = unused;
        _weight -= freed;
        while (_weight > weight)
        {
            _weight -= entries[first++].Weight;
        }

        Horizon = first > unused ? entries[first - 1].Call.Time : Horizon;
        _entries.RemoveRange(0, first);
    }

    /// <summary>Moves the last entry of each signature toward the end.</summary>
    /// <returns>The number of places before them, and the weight of the other entries.</returns>
    public static (int Unused, long Freed) Collapse(Span<Entry> entries)
    {
        // A hash table with linear probing. It has each kept entry's distance from the end.
        int[] places = ArrayPool<int>.Shared.Rent(4 * entries.Length);
        Array.Clear(places);
        long freed = 0;
        int kept = 0, mask = (1 << int.Log2(places.Length)) - 1;
        for (int index = entries.Length - 1; index >= 0; index--)
        {
            ref Entry entry = ref entries[index];
            int slot = (int)entry.Signature & mask;
            while (places[slot] != 0 && entries[^places[slot]].Signature != entry.Signature)
            {
                slot = (slot + 1) & mask;
            }

            if (places[slot] != 0)
            {
                entries[^places[slot]].Repeats += entry.Repeats + 1;
                freed += entry.Weight;
                continue;
            }

            places[slot] = ++kept;
            if (index != entries.Length - kept)
            {
                entries[^kept] = entry;
            }
        }

        ArrayPool<int>.Shared.Return(places);
        return (entries.Length - kept, freed);
    }

    /// <summary>Has what is needed to collapse or discard a record, which by then has left the processor's cache.</summary>
    internal record struct Entry(FinishedCall Call, long Number, ulong Signature, int Weight, long Repeats = 0);
}
