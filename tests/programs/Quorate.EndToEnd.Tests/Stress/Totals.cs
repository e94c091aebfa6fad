namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>How much a run has checked.</summary>
internal sealed record Totals
{
    public long Calls { get; set; }

    public long Events { get; set; }

    /// <summary>The locks that the client library has held.</summary>
    public long Locks { get; set; }

    /// <summary>The successful calls of Lock and Campaign.</summary>
    public long Grants { get; set; }

    /// <summary>The faults that took so long that no history was left against which to check their calls.</summary>
    public int CompactedHistories { get; set; }
}
