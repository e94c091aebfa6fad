namespace Quorate.Replication.Start.Recovery;

/// <summary>
/// Chooses the first Raft term of a restored or recovered cluster. It must exceed the old cluster's term: the new cluster usually
/// has the same ID, and clients such as Patroni reject every response that has this ID and a lower term than they have seen.
/// </summary>
internal static class RaisedTerm
{
    /// <summary>
    /// The minimum by which the term is raised. It exceeds the number of elections that the old cluster can have held after its
    /// last recorded term.
    /// </summary>
    public const long Margin = 1_000_000_000;

    /// <summary>The raised revision gains this much in a second, so it outruns any elections that the source lacks.</summary>
    public const ulong RecentElections = 100_000;

    /// <summary>
    /// Returns a term above the last one of a backup or a log, and above those of the clusters that were made from that source
    /// before. That is the raised revision, which grows with the clock, and which a bumped snapshot has as its term too. If the
    /// source's term is ahead of that, the time in seconds is added to it.
    /// </summary>
    public static ulong Above(ulong last, long revision, DateTimeOffset now) =>
        (ulong)revision > last + RecentElections ? (ulong)revision : last + (ulong)Math.Max(now.ToUnixTimeSeconds(), Margin);
}
