using Quorate.Replication.Membership;

namespace Quorate.Replication.Tests.Membership;

public sealed class EtcdPatchDifferencesTests
{
    [Theory]
    [InlineData("3.4.44", "3.5.37")]
    [InlineData("3.5.37", null)]
    [InlineData("3.5.36", null)]
    [InlineData("3.5.35", "3.5.37")]
    [InlineData("3.5.16", "3.5.37")]
    [InlineData("3.6.14", null)]
    [InlineData("3.6.0", "3.6.18")]
    [InlineData("3.7.1", null)]
    [InlineData("3.7.0", "3.7.5")]
    [InlineData("3.6.0-rc.1", "3.6.18")]
    [InlineData("3.8.0", null)]
    [InlineData("unknown", null)]
    public void The_version_check_names_the_patch_release_that_an_old_Go_etcd_peer_must_upgrade_to(
        string version, string? needed) =>
        Assert.Equal(needed, EtcdPatchDifferences.DifferencesOf(version)?.Needed);

    [Fact]
    public void The_version_check_lists_what_an_old_Go_etcd_patch_release_handles_differently_from_Quorate() =>
        Assert.Equal("space that nested transactions need; learners whose URLs are updated; rights while an alarm is in force",
            EtcdPatchDifferences.DifferencesOf("3.5.30")!.Value.Differences);

    [Fact]
    public void The_remedy_for_3_4_says_that_none_of_its_patch_releases_is_enough() =>
        Assert.StartsWith("no patch release of 3.4 is enough", EtcdPatchDifferences.DifferencesOf("3.4.99")!.Value.Remedy);

    [Fact]
    public void The_etcd_versions_that_Quorate_advertises_from_3_5_on_do_not_count_as_outdated_patch_releases() =>
        Assert.All(Enumerable.Range(5, 3), minor =>
            Assert.Null(EtcdPatchDifferences.DifferencesOf(EtcdVersion.FullFor(new Version(3, minor)))));

    [Theory]
    [InlineData("3.4.44")]
    [InlineData("3.5.33")]
    public void A_Quorate_peer_raises_no_warning_whichever_patch_release_it_announces(string version)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b");
        cluster[1].ReportedVersion = version;
        cluster.RunFor(TimeSpan.FromMinutes(2));

        Assert.Empty(cluster[0].Running.Warnings);
        Assert.DoesNotContain(cluster[0].Lines, line => line.Contains("old patch release", StringComparison.Ordinal));
    }

    [Fact]
    public void A_member_warns_once_a_day_about_a_peer_with_an_outdated_patch_release()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b");
        cluster[1].ImitatesGo = true;
        cluster[1].ReportedVersion = "3.5.16";
        cluster.RunFor(TimeSpan.FromMinutes(2));
        string[] Warnings() =>
            [.. cluster[0].Lines.Where(line => line.Contains("needed-version=3.5.37", StringComparison.Ordinal))];
        Assert.Contains($"remote-peer-id={cluster[1].Running.Id:x}", Assert.Single(Warnings()), StringComparison.Ordinal);
        Assert.Equal(
            [$"memberID:{cluster[1].Running.Id} runs etcd 3.5.16, an old patch release that applies some writes differently"],
            cluster[0].Running.Warnings);
        cluster.Time.Advance(TimeSpan.FromDays(1));
        cluster.RunFor(TimeSpan.FromMinutes(2));
        Assert.Equal(2, Warnings().Length);
        cluster[1].ReportedVersion = null;
        cluster.RunFor(TimeSpan.FromMinutes(2));
        Assert.Empty(cluster[0].Running.Warnings);
    }
}
