using System.Buffers;
using System.Runtime.InteropServices;
using Kind = Quorate.Protocol.Observing.CallRecord.Types.Kind;

namespace Quorate.Server.Recording;

/// <summary>
/// The latest records of one kind. When they exceed their memory by a third, the oldest are discarded in one go, which costs far
/// less per call than maintaining an index would. It is not thread-safe.
/// </summary>
/// <param name="weight">The memory that the records may still use after the oldest were discarded, in bytes.</param>
/// <param name="collapses">
/// Whether to merge old records before any is discarded: of calls that repeat each other, only the last is kept, with the number
/// of repeats. So a client that writes the same key again and again does not displace the records of other calls.
/// </param>
internal sealed class CallRecordBuffer(Kind kind, int weight, bool collapses = false)
{
    private readonly List<Entry> _entries = [];
    private long _weight;

    public Kind Kind => kind;

    /// <summary>
    /// The time of the newest record that was discarded, so calls up to then may be missing; null if none was discarded.
    /// </summary>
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

    /// <summary>
    /// Keeps only the last entry of each signature, adds the others to its repeat count, and packs the kept entries at the end of
    /// the span.
    /// </summary>
    /// <returns>
    /// The number of unused places at the start of the span, and the weight of the entries that were merged away.
    /// </returns>
    public static (int Unused, long Freed) Collapse(Span<Entry> entries)
    {
        // A hash table of signatures, with linear probing. Each slot holds the distance of a kept entry from the end of the span,
        // or 0 if it is free.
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

    /// <summary>
    /// A record with a copy of its signature and weight. Merging and discarding then need not read the record itself, which by
    /// that time has left the processor's cache.
    /// </summary>
    internal record struct Entry(FinishedCall Call, long Number, ulong Signature, int Weight, long Repeats = 0);
}
