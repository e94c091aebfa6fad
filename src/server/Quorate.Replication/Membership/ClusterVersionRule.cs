namespace Quorate.Replication.Membership;

/// <summary>Determines the cluster version from the versions of the members (spec 04 §10.1).</summary>
internal static class ClusterVersionRule
{
    private static readonly Version s_unknown = new(3, 0);

    /// <param name="current">The current cluster version; null until it is decided.</param>
    /// <param name="downgradeTarget">The target of a pending downgrade; null if there is none.</param>
    /// <param name="servers">The minor version of each member; null for one that did not answer.</param>
    /// <returns>The version to set; null to keep the current one.</returns>
    public static Version? Next(Version? current, Version? downgradeTarget, IReadOnlyList<Version?> servers)
    {
        bool allAnswered = servers.All(server => server is not null);
        Version? lowest = allAnswered ? servers.Min() : null;
        if (current is null)
        {
            return lowest ?? s_unknown;
        }

        if (downgradeTarget is not null)
        {
            bool isStep = downgradeTarget.Major == current.Major && downgradeTarget.Minor == current.Minor - 1
                && (lowest is null || downgradeTarget.Minor >= lowest.Minor - 1);
            return downgradeTarget != current && allAnswered && isStep ? downgradeTarget : null;
        }

        return lowest is not null && lowest > current ? lowest : null;
    }

    /// <summary>
    /// Whether member attributes and the cluster version must be proposed as v2 requests. Members of 3.4 stop when they read the
    /// v3 requests, and members of 3.7 when they read the v2 requests (spec 04 §7.5).
    /// </summary>
    /// <param name="current">The current cluster version; null until it is decided.</param>
    /// <param name="own">The version that this member announces.</param>
    /// <param name="others">The minor version of each other member; null for one that did not answer.</param>
    /// <returns>Null if the answer depends on a member that did not answer.</returns>
    public static bool? NeedsV2Requests(Version? current, Version own, IReadOnlyList<Version?> others)
    {
        Version newForm = new(3, 5);
        if (current >= newForm)
        {
            return false;
        }

        if (own < newForm || others.Any(other => other is not null && other < newForm))
        {
            return true;
        }

        if (others.All(other => other is not null))
        {
            return false;
        }

        // Some member did not answer. A decided cluster version, which is above the placeholder 3.0, must be 3.4 here. Neither
        // such a cluster nor one in which this member announces 3.5 can have members of 3.7, so v2 requests are safe there.
        return current > s_unknown || own == newForm ? true : null;
    }
}
