using System.Collections.Immutable;

namespace Quorate.EndToEnd.Tests.Backups;

/// <summary>The keys, leases, users and roles of a cluster at one point in time.</summary>
/// <param name="Leases">The granted TTL of each lease, in seconds.</param>
/// <param name="Accounts">Facts such as "user u1", "user u1 password p0", "user u1 has r0" and "role r0 may use a/".</param>
internal sealed record ClusterState(long Revision, ImmutableSortedDictionary<string, ClusterState.Pair> Keys,
    ImmutableSortedDictionary<long, long> Leases, ImmutableSortedSet<string> Accounts)
{
    public const string AuthEnabled = "authentication is on";

    public static ClusterState Empty { get; } = new(1, ImmutableSortedDictionary.Create<string, Pair>(StringComparer.Ordinal),
        ImmutableSortedDictionary<long, long>.Empty, ImmutableSortedSet.Create<string>(StringComparer.Ordinal));

    public static IReadOnlyList<string> Passwords { get; } = ["p0", "p1", "p2"];

    /// <summary>
    /// The leases that have keys attached. A backup learns of leases only through watch events on keys, so it contains only
    /// these.
    /// </summary>
    public IEnumerable<long> LeasesWithKeys => Keys.Values.Select(pair => pair.Lease).Where(lease => lease != 0).Distinct();

    public bool HasKeysOf(ClusterState other) => Revision == other.Revision && Keys.SequenceEqual(other.Keys);

    public override string ToString() => $"revision {Revision}\n  keys: {string.Join(' ', Keys)}\n"
        + $"  leases: {string.Join(' ', Leases)}\n  accounts: {string.Join(", ", Accounts)}";

    public sealed record Pair(string Value, long Created, long Modified, long Version, long Lease)
    {
        public override string ToString() => $"{Value} {Created}-{Modified} v{Version} lease {Lease}";
    }
}
