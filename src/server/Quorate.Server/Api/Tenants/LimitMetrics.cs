using Quorate.Diagnostics.Metrics;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Registers the metrics of the limits of users and prefixes. Only configured limits have time series, so ordinary clients cannot
/// create new ones.
/// </summary>
internal static class LimitMetrics
{
    /// <summary>
    /// The maximum number of limits that the limit service accepts. Limits are stored as roles, so more can exist if somebody
    /// adds such roles directly. Only this many get metrics.
    /// </summary>
    public const int MaxLimits = 1000;

    public static void Register(MetricRegistry registry, TenantLimits limits)
    {
        string[] labels = ["kind", "subject"];
        registry.Gauges("quorate_limit_max", "The maximum of a limit of a user or a prefix.", labels,
            () => Series(limits, static limit => limit.Role.Max));
        registry.Gauges("quorate_limit_used", "The use of a limit, as this member sees it.", labels,
            () => Series(limits, static limit => limit.Used));
        registry.Counters("quorate_limit_refusals_total", "Requests that this member has refused because of a limit.", labels,
            () => Series(limits, static limit => limit.Refusals));
    }

    private static (string[] Labels, double Value)[] Series(TenantLimits limits, Func<ActiveLimit, long> read)
    {
        IReadOnlyList<ActiveLimit> all = limits.All;
        var series = new (string[], double)[Math.Min(all.Count, MaxLimits)];
        for (int index = 0; index < series.Length; index++)
        {
            series[index] = ([all[index].Role.KindName, all[index].Role.SubjectText], read(all[index]));
        }

        return series;
    }
}
