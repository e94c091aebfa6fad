using System.Text.Json;
using Quorate.Replication.Tests.Members;
using Quorate.Server.Browser;

namespace Quorate.Server.Tests.Browser;

public sealed class MemberHistoryTests
{
    /// <summary>
    /// A member stores timestamps for a limited number of revisions. If each query stored one, queries would evict the older
    /// timestamps.
    /// </summary>
    [Fact]
    public void A_timestamp_query_does_not_store_the_timestamp_that_it_returns_for_the_current_revision()
    {
        var cluster = VirtualCluster.Started("a");
        var history = new MemberHistory(cluster[0].Running);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        for (int revision = 2; revision <= 4; revision++)
        {
            cluster.Put(cluster[0], "key", "value");
            Assert.Equal([1, revision], RevisionsOf(history));
        }

        cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.Equal([1, 4], RevisionsOf(history));
        cluster.Put(cluster[0], "key", "value");
        Assert.Equal([1, 4, 5], RevisionsOf(history));
    }

    private static int[] RevisionsOf(MemberHistory history)
    {
        using var json = JsonDocument.Parse(history.RevisionsJson());
        return [.. json.RootElement.GetProperty("revisions").EnumerateArray().Select(pair => pair[1].GetInt32())];
    }
}
