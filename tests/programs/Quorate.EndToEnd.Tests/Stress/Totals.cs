namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>How much a run has checked.</summary>
internal sealed record Totals
{
    public long Calls { get; set; }

    public long Events { get; set; }

    public long Locks { get; set; }

    /// <summary>The faults that took so long that no history was left against which to check their calls.</summary>
    public int CompactedHistories { get; set; }
}
