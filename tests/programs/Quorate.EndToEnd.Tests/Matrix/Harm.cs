namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>What one application suffered during one event.</summary>
/// <param name="EndedWatches">Those that ended, fell silent, or skipped or repeated an event.</param>
internal sealed record Harm(int FailedCalls, int EndedWatches, int LostLeases, string Evidence = "")
{
    public bool Exceeds(Harm limit) =>
        FailedCalls > limit.FailedCalls || EndedWatches > limit.EndedWatches || LostLeases > limit.LostLeases;

    public static Harm Worst(IReadOnlyCollection<Harm> rounds) => new(
        rounds.Max(harm => harm.FailedCalls), rounds.Max(harm => harm.EndedWatches), rounds.Max(harm => harm.LostLeases));

    public override string ToString() => $"{FailedCalls}/{EndedWatches}/{LostLeases}";
}
