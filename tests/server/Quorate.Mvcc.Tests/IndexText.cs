using System.Text;
using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Leasing;

namespace Quorate.Mvcc.Tests;

/// <summary>Formats the whole key index as text, so that two indexes can be compared.</summary>
internal static class IndexText
{
    public static string Of(Keyspace keyspace, Lessor leases)
    {
        var text = new StringBuilder($"{keyspace.Revision} {keyspace.CompactedRevision} {keyspace.KeyCount}");
        IndexAndRowsView reading = keyspace.BeginRead();
        foreach (FoundKey entry in reading.Root.Range([], null))
        {
            // Omit revisions that compaction removes. The text then does not depend on how far an interrupted compaction got.
            var revisions = new List<Revision>();
            entry.CopyRevisions(long.MaxValue, revisions, out long created, out long version);
            revisions = [.. Revision.KeptOf([.. revisions], keyspace.CompactedRevision)];
            if (revisions.Count > 0)
            {
                text.Append($"\n{Encoding.Latin1.GetString(entry.Key)} {created} {version} {leases.LeaseOf(entry.Key)}");
                revisions.ForEach(revision => text.Append($" {revision.Main}_{revision.Sub}{(revision.IsTombstone ? "t" : "")}"));
            }
        }

        reading.Rows.Release();
        return text.ToString();
    }
}
