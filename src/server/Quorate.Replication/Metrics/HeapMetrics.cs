using System.Text.Json;
using Quorate.Diagnostics.Metrics;
using Quorate.Fairness;

namespace Quorate.Replication.Metrics;

/// <summary>The metrics of a member's <see cref="HeapPlan"/>.</summary>
internal static class HeapMetrics
{
    public static void Register(MetricRegistry registry, HeapPlan heap)
    {
        registry.Gauge("quorate_memory_heap_limit_bytes", "The size of the heap that this member plans with.", () => heap.Heap);
        registry.Gauges("quorate_memory_used_bytes", "Memory that each part of this member holds, as it counts it.", ["part"],
            () => Enum.GetValues<HeapConsumer>().Select(part =>
                (new[] { JsonNamingPolicy.SnakeCaseLower.ConvertName(part.ToString()) }, (double)heap.SizeOf(part))));
        registry.Gauge("quorate_memory_data_limit_bytes", "Memory that keys, leases and users may take on this member.",
            () => heap.DataLimit);
        registry.Gauge("quorate_memory_headroom_bytes", "Memory that is left for data. Writes need some on a quorum.",
            () => Math.Max(0, heap.DataLimit - heap.DataBytes));
        registry.Gauge("quorate_memory_heap_bytes", "The measured heap of the process, including garbage.",
            () => GC.GetTotalMemory(forceFullCollection: false));
        registry.Gauge("quorate_memory_heap_committed_bytes", "Memory that the heap occupied after the last garbage collection.",
            () => GC.GetGCMemoryInfo().TotalCommittedBytes);
        registry.Counter("quorate_gc_pause_seconds_total", "Time for which garbage collections have paused the process.",
            () => GC.GetTotalPauseDuration().TotalSeconds);
    }
}
