namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>What one application suffered during one event.</summary>
/// <param name="EndedWatches">The busy ones that ended, fell silent, or skipped or repeated an event.</param>
/// <param name="EndedWaits">The waits for a lock that failed, or did not end at its release.</param>
/// <param name="SilentFaults">Those among the other harms of which the application was not told.</param>
internal sealed record Harm(int FailedCalls = 0, int EndedWatches = 0, int LostLeases = 0, int EndedIdleWatches = 0,
    int EndedWaits = 0, int SilentFaults = 0, string Evidence = "")
{
    public static readonly Harm Any = new(int.MaxValue, 1, 1, 1, 1, 1);

    /// <summary>Whether the application must be replaced. It repairs the other harms by itself.</summary>
    public bool BreaksApplication => EndedWatches + LostLeases + SilentFaults > 0;

    public bool Exceeds(Harm limit) =>
        FailedCalls > limit.FailedCalls || EndedWatches > limit.EndedWatches || LostLeases > limit.LostLeases
        || EndedIdleWatches > limit.EndedIdleWatches || EndedWaits > limit.EndedWaits || SilentFaults > limit.SilentFaults;

    public static Harm Worst(IReadOnlyCollection<Harm> rounds) => new(
        rounds.Max(harm => harm.FailedCalls), rounds.Max(harm => harm.EndedWatches), rounds.Max(harm => harm.LostLeases),
        rounds.Max(harm => harm.EndedIdleWatches), rounds.Max(harm => harm.EndedWaits), rounds.Max(harm => harm.SilentFaults));

    public override string ToString() =>
        $"{FailedCalls}/{EndedWatches}/{LostLeases}/{EndedIdleWatches}/{EndedWaits}{(SilentFaults > 0 ? " silently" : "")}";
}
