namespace Quorate.Replication.Start.Recovery;

/// <summary>Where a recovered cluster begins if it may lack acknowledged writes. Earlier revisions count as compacted.</summary>
/// <param name="Revision">Above every revision that an earlier cluster can have reached.</param>
/// <param name="Term">Above every term of such a cluster.</param>
internal sealed record RaisedStart(long Revision, ulong Term)
{
    /// <param name="revision">The revision of the member's database.</param>
    /// <param name="pending">The number of entries that are not in the database. Each adds at most one revision.</param>
    /// <param name="term">The highest term that is known.</param>
    /// <param name="written">When the member last wrote its log.</param>
    public static RaisedStart Above(long revision, int pending, ulong term, DateTimeOffset written, DateTimeOffset now)
    {
        long raised = RaisedRevision.Above(revision + pending, written, now);
        return new RaisedStart(raised, RaisedTerm.Above(term, raised, now));
    }
}
