using System.Text.Json;
using Quorate.Server.Browser;

namespace Quorate.Server.Tests.Browser;

public sealed class LoadAndRevisionHistoryTests
{
    /// <summary>
    /// For the web UI, a member records which revision was current at which time. It keeps a limited number of these records. If
    /// every query added a record, frequent queries would evict the older records.
    /// </summary>
    [Fact]
    public void The_timeline_reports_the_current_revision_without_adding_it_to_its_stored_revision_timestamps()
    {
        var cluster = VirtualCluster.Started("a");
        var timeline = new LoadAndRevisionHistory(cluster[0].Running);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        for (int revision = 2; revision <= 4; revision++)
        {
            cluster.Put(cluster[0], "key", "value");
            Assert.Equal([1, revision], RevisionsOf(timeline));
        }

        cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.Equal([1, 4], RevisionsOf(timeline));
        cluster.Put(cluster[0], "key", "value");
        Assert.Equal([1, 4, 5], RevisionsOf(timeline));
    }

    [Fact]
    public void A_restarted_member_gives_no_time_to_the_revisions_that_it_has_missed()
    {
        var cluster = VirtualCluster.Started("a", "b", "c");
        cluster[2].Stop();
        cluster.RunFor(TimeSpan.FromSeconds(5));
        cluster.Put(cluster[0], "key", "missed");
        cluster[2].IsConnected = false;
        cluster[2].Start();
        var timeline = new LoadAndRevisionHistory(cluster[2].Running);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        cluster[2].IsConnected = true;
        cluster.RunFor(TimeSpan.FromSeconds(20));

        Assert.Equal([2], RevisionsOf(timeline));
    }

    private static int[] RevisionsOf(LoadAndRevisionHistory timeline)
    {
        using var json = JsonDocument.Parse(timeline.RevisionsJson());
        return [.. json.RootElement.GetProperty("revisions").EnumerateArray().Select(pair => pair[1].GetInt32())];
    }
}
