using System.Diagnostics;

namespace Quorate.Diagnostics.Supervision;

/// <summary>
/// Detects a heap that is so full that the process does nothing but collect garbage. One oversized request causes that only
/// briefly, because its memory is freed when it is refused, so the state must last to count. One thread calls this class at
/// intervals. It allocates nothing, because on such a heap an allocation could wait forever.
/// </summary>
internal sealed class FullHeapDetector
{
    /// <summary>
    /// The least number of full collections, since the process last did useful work, for the heap to count as full. They must
    /// also span <c>s_patience</c>. A few long ones may only mean a large heap, or a busy or suspended host.
    /// </summary>
    private const int FutileCollections = 15;

    private const double FutileShare = 0.9;

    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(3.5);

    /// <summary>The last sample at which the process was still doing useful work, and not only collecting garbage.</summary>
    private Sample _working;

    public bool StaysFull() =>
        StaysFull(new Sample(Stopwatch.GetElapsedTime(0), GC.GetTotalPauseDuration(), GC.CollectionCount(GC.MaxGeneration)));

    public bool StaysFull(Sample now)
    {
        bool onlyCollects = now.Collections > _working.Collections
            && now.Paused - _working.Paused > FutileShare * (now.Time - _working.Time);
        _working = onlyCollects ? _working : now;
        return now.Time - _working.Time >= s_patience && now.Collections - _working.Collections >= FutileCollections;
    }

    /// <param name="Paused">The total time for which collections have stopped the process.</param>
    /// <param name="Collections">The number of full collections so far.</param>
    public readonly record struct Sample(TimeSpan Time, TimeSpan Paused, int Collections);
}
