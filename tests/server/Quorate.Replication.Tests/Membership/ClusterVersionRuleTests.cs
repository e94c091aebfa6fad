using Quorate.Replication.Membership;

namespace Quorate.Replication.Tests.Membership;

/// <summary>Tests whether member attributes and the cluster version are proposed as v2 or v3 requests (spec 04 §7.5).</summary>
public sealed class ClusterVersionRuleTests
{
    [Theory]
    [InlineData("3.5", "3.7", "3.4 ?", false)]
    [InlineData(null, "3.4", "3.5 3.5", true)]
    [InlineData(null, "3.7", "3.4 3.5", true)]
    [InlineData(null, "3.7", "3.5 3.7", false)]
    [InlineData("3.0", "3.7", "? 3.4", true)]
    [InlineData("3.4", "3.7", "? 3.7", true)]
    [InlineData("3.4", "3.7", "3.5 3.7", false)]
    [InlineData(null, "3.5", "? 3.5", true)]
    [InlineData(null, "3.7", "? 3.7", null)]
    [InlineData("3.0", "3.6", "? 3.7", null)]
    [InlineData(null, "3.7", "", false)]
    public void Raft_proposals_use_the_v2_request_format_only_if_the_cluster_may_have_an_etcd_3_4_member(
        string? cluster, string own, string others, bool? expected) =>
        Assert.Equal(expected, ClusterVersionRule.NeedsV2Requests(cluster is null ? null : Version.Parse(cluster),
            Version.Parse(own),
            [.. others.Split(' ', StringSplitOptions.RemoveEmptyEntries)
                .Select(text => text == "?" ? null : Version.Parse(text))]));
}
