using Quorate.Replication.Running;
using Quorate.Replication.Start.Joining;
using Quorate.Replication.Tests.Start.Joining;
using Quorate.Server.Replication;

namespace Quorate.Replication.Tests.Members;

/// <summary>An empty member founds no cluster while its own data is one folder above or below its data directory.</summary>
[NotOnWindows]
public sealed class NearbyDataTests
{
    private readonly VirtualCluster _cluster = new("a");

    [Theory]
    [InlineData("/volume/data", "/volume")]
    [InlineData("/volume/data", "/volume/")]
    [InlineData("/volume", "/volume/data")]
    [InlineData("/volume", "/volume/member")]
    public void A_first_start_is_refused_and_names_the_directory_with_the_data(string stored, string given)
    {
        StoreKeyIn(stored);

        BootstrapException refusal = Assert.Throws<BootstrapException>(() => StartIn(given));

        Assert.StartsWith($"set --data-dir to {stored}.", refusal.Advice);
        Assert.EndsWith("move it one folder further away", refusal.Advice);
        StartIn(stored);
        Assert.Equal("value", _cluster.Get(_cluster[0], "key"));
    }

    [Theory]
    [InlineData("/volume/former-member", "/volume", "a")]
    [InlineData("/volume/old/data", "/volume", "a")]
    [InlineData("/volume/old", "/volume/new", "a")]
    [InlineData("/volume/data", "/volume", "other")]
    [InlineData("/volume", "/volume/data", "other")]
    public void Data_that_is_further_away_or_set_aside_or_of_another_name_is_no_obstacle(string stored, string given, string name)
    {
        StoreKeyIn(stored);

        StartIn(given, name);

        Assert.Null(_cluster.Get(_cluster[0], "key"));
    }

    [Fact]
    public void A_member_that_has_crashed_before_the_first_commit_of_its_database_is_found()
    {
        StartIn("/volume/data");
        _cluster.Put(_cluster[0], "key", "value");
        _cluster[0].Crash();

        BootstrapException refusal = Assert.Throws<BootstrapException>(() => StartIn("/volume"));

        Assert.StartsWith("set --data-dir to /volume/data.", refusal.Advice);
        StartIn("/volume", "other");
    }

    [Fact]
    public void Cluster_init_is_refused()
    {
        StoreKeyIn("/volume/data");
        _cluster[0].Adjust = options => options with { DataDirectory = "/volume" };
        var joining = new JoiningCluster(_cluster);
        Task<Member> start = joining.Start(_cluster[0]);
        _cluster.RunFor(TimeSpan.FromSeconds(1));

        EtcdException refusal = Assert.Throws<EtcdException>(() => _cluster.Wait(joining.Found(_cluster[0])));

        Assert.Contains("set --data-dir to /volume/data.", refusal.Message);
        Assert.False(start.IsCompleted);
    }

    [Fact]
    public void A_member_joins_a_running_cluster_beside_its_old_data()
    {
        var cluster = new VirtualCluster("a", "b", "c");
        var joining = new JoiningCluster(cluster);
        cluster[2].Adjust = options => options with { DataDirectory = "/volume" };
        joining.Bootstrap(cluster.Machines);
        cluster.Put(cluster[0], "key", "value");
        cluster[2].Stop();

        cluster[2].Adjust = options => options with { DataDirectory = "/volume/new" };
        joining.Join(cluster[2], new JoinSettings([cluster[0].ClientUrl]));

        Assert.Equal("value", cluster.Get(cluster[2], "key"));
    }

    private void StoreKeyIn(string directory)
    {
        StartIn(directory);
        _cluster.Put(_cluster[0], "key", "value");
        _cluster[0].Stop();
    }

    private void StartIn(string directory, string name = "a")
    {
        _cluster[0].Adjust = options =>
            options with { DataDirectory = directory, Name = name, InitialCluster = [(name, options.PeerUrls)] };
        _cluster[0].Start();
        _cluster.Until(() => _cluster[0].Running.IsReady);
    }
}
