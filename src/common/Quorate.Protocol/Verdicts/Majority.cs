namespace Quorate.Protocol.Verdicts;

/// <summary>
/// Computes the quorum: more than half of all voters, reachable or not. Any two quorums have a voter in common.
/// </summary>
internal static class Majority
{
    public static int Of(int voters) => (voters / 2) + 1;

    public static bool HasMajority<T>(this IReadOnlyCollection<T> voters, Func<T, bool> counts) =>
        voters.Count(counts) >= Of(voters.Count);
}
