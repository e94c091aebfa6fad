using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol.Tenants;

namespace Quorate.Etcdctl.Access;

/// <summary>Tells whoever sets a limit of bytes why it may not work as intended.</summary>
internal static class LimitWarnings
{
    /// <param name="member">Any response of the member about limits, for the settings that it reports.</param>
    /// <param name="limits">All limits that the cluster has after the change.</param>
    public static IEnumerable<string> Find(LimitResponse member, IReadOnlyDictionary<LimitName, long> limits)
    {
        if (member.LacksAutoCompaction)
        {
            yield return "Warning: nothing compacts this cluster automatically, so overwritten and deleted values will fill the "
                + "limit. Unless a client compacts, as Kubernetes does, restart the members one by one with "
                + "--auto-compaction-retention=1h.";
        }

        // The keys under a nested prefix also count toward the outer limit. The sum can exceed the range of a long.
        LimitName[] sizes = [.. limits.Keys.Where(limit => limit.Kind == LimitKind.Bytes)];
        double allowed = sizes.Where(inner => !sizes.Any(outer => Encloses(outer, inner))).Sum(limit => (double)limits[limit]);
        if (member.QuotaBytes > 0 && allowed > member.QuotaBytes)
        {
            yield return $"Warning: the limits of bytes allow {GoText.Size(long.CreateSaturating(allowed))} in all, but the "
                + $"quota is {GoText.Size(member.QuotaBytes)}, and a full database refuses everybody's writes. Lower the limits, "
                + "or raise --quota-backend-bytes.";
        }
    }

    private static bool Encloses(LimitName outer, LimitName inner) =>
        outer.Subject.Length < inner.Subject.Length && inner.Subject.Span.StartsWith(outer.Subject.Span);
}
