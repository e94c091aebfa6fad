using Quorate.Diagnostics.Metrics;
using Kind = Quorate.Protocol.Tenants.Limit.Types.Kind;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Registers the metrics of the limits of users and prefixes. Only configured limits have time series, so ordinary clients cannot
/// create new ones. The limits that the reader may not see are summed by kind.
/// </summary>
internal static class LimitMetrics
{
    /// <summary>
    /// The maximum number of limits that the limit service accepts. Limits are stored as roles, so more can exist if somebody
    /// adds such roles directly. Only this many get metrics.
    /// </summary>
    public const int MaxLimits = 1000;

    /// <summary>The label of a sum. No user or prefix has it, because a space in a name is escaped.</summary>
    public const string Others = "all others";

    public static void Register(MetricRegistry registry, TenantLimits limits)
    {
        string[] labels = ["kind", "subject"];
        registry.Gauges("quorate_limit_max", "The maximum of a limit of a user or a prefix.", labels,
            reader => Series(limits, reader, static limit => limit.Role.Max));
        registry.Gauges("quorate_limit_used", "The use of a limit, as this member sees it.", labels,
            reader => Series(limits, reader, static limit => limit.Used));
        registry.Counters("quorate_limit_refusals_total", "Requests that this member has refused because of a limit.", labels,
            reader => Series(limits, reader, static limit => limit.Refusals, limits.PastRefusalsOf));
    }

    /// <param name="readPast">The part of a counter's sum that is due to deleted limits. Without it, the sum would fall.</param>
    private static IEnumerable<(string[] Labels, double Value)> Series(TenantLimits limits, string? reader,
        Func<ActiveLimit, double> read, Func<Kind, long>? readPast = null)
    {
        ILookup<bool, ActiveLimit> isVisible = limits.All.Take(MaxLimits).ToLookup(limit => limits.MaySee(reader, limit.Role));
        foreach (ActiveLimit limit in isVisible[true])
        {
            yield return ([limit.Role.KindName, limit.Role.SubjectText], read(limit));
        }

        foreach (IGrouping<Kind, ActiveLimit> hidden in isVisible[false].GroupBy(limit => limit.Role.Kind))
        {
            yield return ([hidden.First().Role.KindName, Others], hidden.Sum(read) + (readPast?.Invoke(hidden.Key) ?? 0));
        }
    }
}
