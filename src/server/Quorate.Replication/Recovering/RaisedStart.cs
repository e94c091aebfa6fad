namespace Quorate.Replication.Recovering;

/// <summary>Where a recovered cluster begins if it may lack acknowledged writes. Earlier revisions count as compacted.</summary>
/// <param name="Revision">Above every revision that an earlier cluster can have reached.</param>
/// <param name="Term">Above every term of such a cluster.</param>
internal sealed record RaisedStart(long Revision, ulong Term);
