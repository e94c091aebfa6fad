using Quorate.Replication.Membership;

namespace Quorate.Replication.Tests.Membership;

/// <summary>
/// Quorate's lineage id identifies one bootstrap, snapshot restore or --force-new-cluster recovery. It distinguishes clusters
/// that have the same cluster id but may have different data.
/// </summary>
public sealed class LineageTests
{
    /// <summary>A Lineage is the id of a cluster's origin. A null Lineage, or a zero field in one, means "unknown".</summary>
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
        Assert.Equal(one, Lineage.Parse(one)!.ToString());
        Assert.Equal(differ, Lineage.Differ(Lineage.Parse(one), Lineage.Parse(other)));
        Assert.Equal(differ, Lineage.Differ(Lineage.Parse(other), Lineage.Parse(one)));
    }

    [Theory]
    [InlineData("")]
    [InlineData("founded")]
    [InlineData("0-0-0")]
    [InlineData("founded-0-g")]
    [InlineData("founded-0-0-0")]
    public void Parsing_a_malformed_cluster_origin_id_returns_null(string text) => Assert.Null(Lineage.Parse(text));

    [Fact]
    public void A_cluster_created_by_force_new_cluster_supersedes_only_clusters_that_it_may_descend_from()
    {
        Lineage recovered = Lineage.Recovered(Lineage.Parse("founded-0-a"), new Random(1));

        Assert.True(recovered.Replaces(Lineage.Parse("founded-0-a")));
        Assert.False(recovered.Replaces(Lineage.Parse("restored-5-b")));
        Assert.True(Lineage.Recovered(recovered, new Random(2)).Replaces(Lineage.Parse("founded-0-a")));
        Assert.True(Lineage.Recovered(recovered, new Random(2)).Replaces(recovered));
        Assert.False(recovered.Replaces(Lineage.Parse("restored-5-0")));
        Assert.True(Lineage.Recovered(Lineage.Parse("restored-5-0"), new Random(3)).Replaces(Lineage.Parse("restored-5-0")));
        Assert.True(Lineage.Recovered(null, new Random(3)).Replaces(Lineage.Parse("founded-0-a")));
    }
}
