namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Checks the choice of releases, also for versions that CI does not have.</summary>
public sealed class GoEtcdTests
{
    [Theory]
    [InlineData("3.4.23", "3.4", "etcdctl", "--experimental-peer-skip-client-san-verification")]
    [InlineData("3.5.30", "3.5", "etcdutl", "--experimental-peer-skip-client-san-verification")]
    [InlineData("3.6.14", "3.6", "etcdutl", "--peer-skip-client-san-verification")]
    [InlineData("3.7.0-rc.1", "3.7", "etcdutl", "--peer-skip-client-san-verification")]
    public void The_reported_version_chooses_flags_and_tools(string version, string minor, string tool, string flag)
    {
        var go = GoEtcd.Parse("/3.5/etcd", $"etcd Version: {version}\nGit SHA: 1a2b3c4\nGo Version: go1.26.4\n");
        Assert.Equal(($"--compat-version={minor}", $"/3.5/{tool}", flag), (go.CompatFlag, go.SnapshotTool, go.SkipPeerSanFlag));
    }

    [Fact]
    public void Quorate_is_not_mistaken_for_Go_etcd() =>
        Assert.Throws<InvalidDataException>(() => GoEtcd.Parse("etcd", "etcd Version: 3.7.1\nGo Version: .NET 10.0.0\n"));

    [Fact]
    public void A_theory_gets_the_newest_release_of_each_minor_version_unless_it_asks_for_others()
    {
        Assert.Equal("3.4.23 3.5.30 3.7.1", Choose(new()));
        Assert.Equal("3.5.9 3.5.30", Choose(new() { From = "3.5", To = "3.5", EveryPatch = true }));
        Assert.Equal("3.4.23 3.7.1", Choose(new() { FullSizeOnly = "3.5" }));
        Assert.Equal("3.7.1", Choose(new() { From = "3.6", FullSizeOnly = "3.7" }));
        Assert.Equal("3.4.23 3.5.9 3.5.30 3.7.1", Choose(new() { FullSizeOnly = "3.5" }, isFullSize: true));

        static string Choose(GoReleasesAttribute releases, bool isFullSize = false) => string.Join<Version>(' ',
            releases.Choose([new(3, 7, 1), new(3, 5, 30), new(3, 5, 9), new(3, 4, 23)], isFullSize));
    }
}
