namespace Quorate.Tests.Aging;

/// <summary>
/// The numbers at which a cluster stands when a test begins. A young cluster hides every place that narrows one of them.
/// </summary>
internal sealed record Past(long Revision, ulong Term, ulong LogIndex)
{
    /// <summary>About the revision and the term that a recovery chooses in 2027.</summary>
    public const long RecoveredRevision = 6_350_000_000_000;

    /// <summary>The numbers of a cluster that has just been recovered.</summary>
    public static Past Recovered { get; } = new(RecoveredRevision, RecoveredRevision, 100);

    /// <summary>Returns null, for a new cluster, in a quarter of the cases.</summary>
    public static Past? Draw(Random random) => random.Next(4) == 0 ? null
        : new Past(Landmark(random, within: 200), (ulong)Landmark(random, within: 5), (ulong)Landmark(random, within: 300));

    /// <summary>
    /// Returns the revision after a recovery, or a number at most <paramref name="within"/> below a power of two, so that a test
    /// soon passes it.
    /// </summary>
    public static long Landmark(Random random, int within)
    {
        long[] landmarks = [1L << 31, 1L << 32, 1L << 36, RecoveredRevision, 1L << 47];
        return landmarks[random.Next(landmarks.Length)] - random.Next(1, within + 1);
    }

    /// <summary>Returns a revision above the given one, as after a recovery or a long time.</summary>
    public static long JumpFrom(long revision, Random random, int within) =>
        Landmark(random, within) is var landmark && landmark > revision ? landmark : revision + random.NextInt64(1, 1L << 38);
}
