using Quorate.Replication.Membership;

namespace Quorate.Replication.Tests.Membership;

/// <summary>
/// Quorate's history id identifies one bootstrap, snapshot restore or --force-new-cluster recovery. It distinguishes clusters
/// that have the same cluster id but may have different data.
/// </summary>
public sealed class HistoryTests
{
    /// <summary>A History is the id of a cluster's origin. A null History, or a zero field in one, means "unknown".</summary>
    [Theory]
    [InlineData("founded-0-a", "founded-0-a", false)]
    [InlineData("founded-0-a", "founded-0-0", false)]
    [InlineData("founded-0-a", "founded-0-b", true)]
    [InlineData("founded-0-0", "restored-5-0", true)]
    [InlineData("restored-5-0", "restored-5-a", false)]
    [InlineData("restored-5-0", "restored-6-0", true)]
    [InlineData("restored-5-a", "restored-5-b", true)]
    [InlineData("restored-0-a", "restored-5-a", false)]
    [InlineData("restored-0-0", "inherited-0-a", true)]
    [InlineData("recovered-a-b", "founded-0-a", true)]
    [InlineData("recovered-a-b", null, false)]
    public void Unknown_parts_of_two_cluster_origin_ids_do_not_count_as_a_difference(string one, string? other, bool differ)
    {
        Assert.Equal(one, History.Parse(one)!.ToString());
        Assert.Equal(differ, History.Differ(History.Parse(one), History.Parse(other)));
        Assert.Equal(differ, History.Differ(History.Parse(other), History.Parse(one)));
    }

    [Theory]
    [InlineData("")]
    [InlineData("founded")]
    [InlineData("0-0-0")]
    [InlineData("founded-0-g")]
    [InlineData("founded-0-0-0")]
    public void Parsing_a_malformed_cluster_origin_id_returns_null(string text) => Assert.Null(History.Parse(text));

    [Fact]
    public void A_cluster_created_by_force_new_cluster_supersedes_only_clusters_that_it_may_descend_from()
    {
        History recovered = History.Recovered(History.Parse("founded-0-a"), new Random(1));

        Assert.True(recovered.Replaces(History.Parse("founded-0-a")));
        Assert.False(recovered.Replaces(History.Parse("restored-5-b")));
        Assert.True(History.Recovered(recovered, new Random(2)).Replaces(History.Parse("founded-0-a")));
        Assert.True(History.Recovered(recovered, new Random(2)).Replaces(recovered));
        Assert.False(recovered.Replaces(History.Parse("restored-5-0")));
        Assert.True(History.Recovered(History.Parse("restored-5-0"), new Random(3)).Replaces(History.Parse("restored-5-0")));
        Assert.True(History.Recovered(null, new Random(3)).Replaces(History.Parse("founded-0-a")));
    }
}
