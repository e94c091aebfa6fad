using Quorate.Diagnostics.Metrics;
using Quorate.Fairness;

namespace Quorate.Http.Callers;

/// <summary>The metrics of the memory budget. Members and the proxy have the same ones.</summary>
internal static class MemoryBudgetMetrics
{
    public static void Register(MetricRegistry registry, MemoryBudget budget)
    {
        registry.Gauge("quorate_memory_budget_used_bytes", "Memory that requests, responses and events hold.", () => budget.Used);
        registry.Gauge("quorate_memory_budget_limit_bytes", "Memory that requests, responses and events may hold.",
            () => budget.Limit);
        registry.Counter("quorate_memory_budget_shortages_total", "How often a caller got no memory, or lost it to another.",
            () => budget.Shortages);
        registry.Gauge("quorate_memory_budget_waiting_calls", "Calls that wait for memory.", () => budget.Admission.Waiting);
        registry.Counter("quorate_memory_budget_waits_total", "Calls that had to wait for memory.", () => budget.Admission.Waits);
    }
}
