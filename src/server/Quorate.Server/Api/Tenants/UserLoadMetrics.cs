using Quorate.Diagnostics.Metrics;
using Quorate.Server.Recording;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Registers the metrics of calls and bytes by user. They name only the users whom <see cref="LimitMetrics"/> names to the same
/// reader. That also bounds the number of time series.
/// </summary>
internal sealed class UserLoadMetrics(TenantLimits limits, UserLoadCounters counters)
{
    private IEnumerable<StoredLimit> Named => limits.All.Take(LimitMetrics.MaxLimits).Select(limit => limit.Role)
        .Where(role => !role.IsOfPrefix).DistinctBy(role => role.User);

    public void Register(MetricRegistry registry)
    {
        limits.Changed += SelectUsers;
        SelectUsers();
        string[] labels = ["user"];
        registry.Counters("quorate_user_calls_total",
            "Calls and requests on streams, for each user who has a limit, and for \"all others\" together.", labels,
            reader => Series(reader, static totals => totals.Calls));
        registry.Counters("quorate_user_request_bytes_total", "Bytes of requests, by user as for calls.", labels,
            reader => Series(reader, static totals => totals.RequestBytes));
        registry.Counters("quorate_user_response_bytes_total", "Bytes of responses and events, by user as for calls.", labels,
            reader => Series(reader, static totals => totals.ResponseBytes));
    }

    private void SelectUsers() => counters.Select(() => Named.Select(role => role.User));

    private IEnumerable<(string[] Labels, double Value)> Series(string? reader, Func<UserLoadCounters.Totals, Counter> counterOf)
    {
        Dictionary<string, string> visible = Named.Where(role => limits.MaySee(reader, role))
            .ToDictionary(role => role.User, role => role.SubjectText);
        (Dictionary<string, long> selected, long others, long former) = counters.Read(counterOf);
        foreach ((string user, long count) in selected)
        {
            if (visible.TryGetValue(user, out string? label))
            {
                yield return ([label], count);
            }
            else
            {
                others += count;
            }
        }

        // A sum that includes users with limits must not fall when one of them loses its last limit.
        yield return ([LimitMetrics.Others], limits.MaySeeAll(reader) ? others : others + former);
    }
}
