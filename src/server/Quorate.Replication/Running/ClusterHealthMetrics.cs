using Quorate.Diagnostics.Metrics;

namespace Quorate.Replication.Running;

/// <summary>The metrics that describe the whole cluster, as one member sees it.</summary>
internal static class ClusterHealthMetrics
{
    public static void Register(MetricRegistry registry, Member member)
    {
        registry.Gauge("quorate_cluster_failure_tolerance",
            "How many more voters the cluster can lose, as this member sees it; -1 without a leader or progress.",
            () => member.Verdict.FailureTolerance);
        registry.Gauge("quorate_cluster_voters", "Members of the cluster that vote.", () => member.Verdict.Voters);
        registry.Gauge("quorate_cluster_spares", "Spares that offer themselves to this member, and can take a seat.",
            () => member.Report.Spares.Count(spare => spare.Obstacle.Length == 0));
        registry.Gauges("quorate_cluster_zone_voters", "Voters that are up in each zone, as this member sees it.", ["zone"],
            () => member.Verdict.Members.Where(each => each is { IsLearner: false, IsUp: true, Zone.Length: > 0 })
                .CountBy(each => each.Zone).Select(zone => (new[] { zone.Key }, (double)zone.Value)));
        registry.Gauge("quorate_replacement_remaining_seconds",
            "On the leader, the time until a spare replaces a silent voter; -1 if none will.",
            () => member.ReplacementDue?.TotalSeconds ?? -1);
        registry.Gauges("quorate_cluster_concerns", "Things in the cluster that need attention, as this member sees it.",
            ["kind"], () => CountConcerns(member.Verdict));
    }

    private static IEnumerable<(string[] Labels, double Value)> CountConcerns(ClusterVerdict verdict)
    {
        // The kind SilentEndpoint gets no series. Only a client can find an endpoint that does not respond, because a member has
        // no list of endpoints.
        foreach (ConcernKind kind in Enum.GetValues<ConcernKind>())
        {
            if (kind != ConcernKind.SilentEndpoint)
            {
                yield return ([Concern.NameOf(kind)], verdict.Concerns.Count(concern => concern.Kind == kind));
            }
        }
    }
}
