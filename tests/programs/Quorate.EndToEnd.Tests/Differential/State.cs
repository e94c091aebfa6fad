namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>What the maker of requests knows of the servers, so that it asks things that make sense often enough.</summary>
internal sealed class State
{
    private const int Leases = 6;

    /// <summary>The revision of the last answer.</summary>
    public long Revision { get; set; } = 1;

    /// <summary>The last revision that a compaction was asked for; it may have been refused.</summary>
    public long Compacted { get; set; } = -1;

    public bool IsAuthOn { get; set; }

    /// <summary>An alarm may be raised.</summary>
    public bool IsAlarmed { get; set; }

    /// <summary>Some leases run out during the test.</summary>
    public bool LeasesExpire { get; init; }

    /// <summary>One of a few lease ids, which may or may not be granted.</summary>
    public long Lease(Random random) => 1000 + random.Next(Leases);
}
