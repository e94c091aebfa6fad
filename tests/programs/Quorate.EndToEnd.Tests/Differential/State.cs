namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>What the request generator knows about the servers' state, so that enough of its random requests are valid.</summary>
internal sealed class State
{
    private const int Leases = 6;

    /// <summary>The revision in the latest response.</summary>
    public long Revision { get; set; } = 1;

    /// <summary>The highest revision for which a compaction was requested. The server may have rejected the request.</summary>
    public long Compacted { get; set; } = -1;

    /// <summary>
    /// Whether a compaction at revision 0 was requested. After that, Go etcd answers HashKV for revision 0 with a wrong hash.
    /// </summary>
    public bool IsCompactedAtZero { get; set; }

    /// <summary>
    /// Revisions in which a transaction may have deleted a key and put it again. Go etcd loses the key in a compaction at such a
    /// revision, and crashes.
    /// </summary>
    public HashSet<long> Recreations { get; } = [];

    /// <summary>
    /// Whether the two compared servers would answer differently if the next request had an empty key range. Quorate checks
    /// permissions on empty ranges as etcd 3.7 does; older Go etcd checks them differently (spec 03 §6.6). Always false if both
    /// servers are members of one cluster, because they then follow the same cluster version.
    /// </summary>
    public bool DisagreesOnEmptyRanges { get; set; }

    public bool IsAuthOn { get; set; }

    /// <summary>Whether an alarm may be active.</summary>
    public bool IsAlarmed { get; set; }

    /// <summary>Whether to grant some leases so short that they expire during the test.</summary>
    public bool LeasesExpire { get; init; }

    /// <summary>Picks one of a few lease IDs, which may or may not exist.</summary>
    public long Lease(Random random) => 1000 + random.Next(Leases);
}
