using Quorate.Diagnostics.Metrics;
using Quorate.Server.Recording;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Registers the metrics of calls and bytes by user. Anybody may be able to read the metrics, so they name only the users whom
/// <see cref="LimitMetrics"/> names anyway. That also bounds the number of time series.
/// </summary>
internal sealed class UserLoadMetrics(TenantLimits limits, UserLoadCounters counters)
{
    /// <summary>The label of all other callers. No user has it, because a space in a name is escaped.</summary>
    private const string Others = "all others";

    private IEnumerable<StoredLimit> Named => limits.All.Take(LimitMetrics.MaxLimits).Select(limit => limit.Role)
        .Where(role => !role.IsOfPrefix).DistinctBy(role => role.User);

    public void Register(MetricRegistry registry)
    {
        limits.Changed += SelectUsers;
        SelectUsers();
        string[] labels = ["user"];
        registry.Counters("quorate_user_calls_total",
            "Calls and requests on streams, for each user who has a limit, and for \"all others\" together.", labels,
            () => Series(static totals => totals.Calls));
        registry.Counters("quorate_user_request_bytes_total", "Bytes of requests, by user as for calls.", labels,
            () => Series(static totals => totals.RequestBytes));
        registry.Counters("quorate_user_response_bytes_total", "Bytes of responses and events, by user as for calls.", labels,
            () => Series(static totals => totals.ResponseBytes));
    }

    private void SelectUsers() => counters.Select(() => Named.Select(role => role.User));

    private IEnumerable<(string[] Labels, double Value)> Series(Func<UserLoadCounters.Totals, Counter> counterOf)
    {
        yield return ([Others], counterOf(counters.Others).Value);
        foreach (StoredLimit role in Named)
        {
            if (counters.Of(role.User) is { } totals)
            {
                yield return ([role.SubjectText], counterOf(totals).Value);
            }
        }
    }
}
