using System.Diagnostics;

namespace Quorate.Diagnostics.Supervision;

/// <summary>
/// Notices a heap that stays full: small allocations fail, or the process does nothing but collect garbage. A refused request
/// causes that only briefly, because it frees its memory. One thread calls it twice a second.
/// </summary>
internal sealed class HeapCheck
{
    /// <summary>The number of checks in a row that must find the heap full.</summary>
    public const int FullChecks = 7;

    /// <summary>A few long collections only mean a large heap, or a busy host.</summary>
    public const int FutileCollections = 20;

    private const double FutileShare = 0.9;

    /// <summary>In bytes. It exceeds the 8 KiB that the runtime hands to a thread in advance.</summary>
    private const int ProbeSize = 16 * 1024;

    private Sample _last;
    private int _fullChecks;
    private int _collectionsBefore;

    public bool StaysFull()
    {
        // No allocation fails without a full collection, so an idle process makes no garbage here.
        bool hasRoom = GC.CollectionCount(GC.MaxGeneration) == _last.Collections || CanAllocate();
        return StaysFull(new Sample(Stopwatch.GetElapsedTime(0), GC.GetTotalPauseDuration(), GC.CollectionCount(GC.MaxGeneration),
            hasRoom));
    }

    public bool StaysFull(Sample now)
    {
        bool onlyCollects = now.Collections > _last.Collections
            && now.Paused - _last.Paused > FutileShare * (now.Time - _last.Time);
        (_fullChecks, _collectionsBefore) = onlyCollects || !now.HasRoom ? (_fullChecks + 1, _collectionsBefore)
            : (0, now.Collections);
        _last = now;
        return _fullChecks >= FullChecks && (!now.HasRoom || now.Collections - _collectionsBefore >= FutileCollections);
    }

    private static bool CanAllocate()
    {
        try
        {
            GC.KeepAlive(new byte[ProbeSize]);
            return true;
        }
        catch (OutOfMemoryException)
        {
            return false;
        }
    }

    /// <param name="Paused">The total time for which collections have stopped the process.</param>
    /// <param name="Collections">The number of full collections so far.</param>
    public readonly record struct Sample(TimeSpan Time, TimeSpan Paused, int Collections, bool HasRoom);
}
