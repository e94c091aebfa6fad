using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>
/// Two clusters with different data can have the same cluster and member IDs, because IDs derive only from flags. Quorate tells
/// them apart by a history ID in the file member/history, and must never let their members form one cluster.
/// </summary>
public sealed class TwoLineagesTests
{
    private const string Refused = "refused a member with the same cluster ID but a different lineage";

    /// <summary>
    /// A long timeout for "member add", which cannot be retried after a timeout because it may have taken effect.
    /// </summary>
    private const string LongTimeout = "--command-timeout=60s";

    /// <summary>
    /// Also checks that the wiped member logs the commands with which an operator can add it to the cluster again.
    /// </summary>
    [Fact]
    public async Task A_bootstrap_member_that_lost_its_data_directory_exits_when_its_old_cluster_contacts_it()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember founder = cluster.Members[0];
        await GrowAsync(cluster, "m2");
        await GrowAsync(cluster, "m3");
        await Ctl.To(founder).RunAsync("put", "key", "value");
        await founder.KillAsync();
        founder.Wipe();

        founder.Restart();
        string remedy = (await founder.FailureAsync())["remedy"];

        // After another restart the wiped member must still not serve its empty store, even while the other members are down.
        await Task.WhenAll(cluster.Members[1..].Select(member => member.KillAsync()));
        founder.Restart();
        Assert.Equal(remedy, (await founder.FailureAsync())["remedy"]);
        Assert.DoesNotContain("ready to serve", founder.Program!.Output, StringComparison.Ordinal);

        cluster.Members[1..].ForEach(member => member.Restart());
        founder.Join(await Ctl.To(cluster.Members[1]).FollowAsync(remedy));
        await Ctl.To(founder).UntilAsync(output => output == "key\nvalue\n", "get", "key");
    }

    [Fact]
    public async Task A_cluster_recreated_from_scratch_keeps_running_when_a_member_of_the_old_cluster_returns()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember founder = cluster.Members[0];
        await GrowAsync(cluster, "m2");
        await GrowAsync(cluster, "m3");
        await Task.WhenAll(cluster.Members.Select(member => member.KillAsync()));
        founder.Wipe();
        founder.Restart();
        await Ctl.To(founder).UntilAsync(_ => true, "put", "key", "value");

        cluster.Members[1].Restart();
        await cluster.Members[1].LineAsync("to a different cluster");

        await founder.LineAsync(Refused);
        await Ctl.To(founder).RunAsync("put", "key", "value");
    }

    /// <summary>Also checks that the member's old data and the new cluster's data both stay intact.</summary>
    [Fact]
    public async Task A_member_with_old_data_cannot_join_the_new_cluster_that_its_wiped_peers_have_formed()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        ClusterMember survivor = cluster.Members[2];
        await Ctl.To(survivor).RunAsync("put", "key", "first");
        await Task.WhenAll(cluster.Members.Select(member => member.KillAsync()));
        cluster.Members[..2].ForEach(member => member.Wipe());
        cluster.Members[..2].ForEach(member => member.Restart());
        await Ctl.To(cluster.Members[0]).UntilAsync(_ => true, "put", "key", "second");

        survivor.Restart();

        await Task.WhenAll(cluster.Members.Select(member => member.LineAsync(Refused)));
        Assert.StartsWith("history mismatch", (await survivor.LineAsync("to a different cluster"))["error"],
            StringComparison.Ordinal);
        Assert.DoesNotContain("ready to serve", survivor.Program!.Output, StringComparison.Ordinal);

        // Bitnami's start script waits for one of these texts, and keeps the data only after the first.
        Assert.Contains("established TCP streaming connection with remote peer", survivor.Program.Output);
        Assert.DoesNotMatch("ID mismatch|permanently removed|\"level\":\"fatal\"", survivor.Program.Output);
        Assert.Equal("key\nsecond\n", await Ctl.To(cluster.Members[1]).RunAsync("get", "key"));

        // Simulate an operator who goes back to the old data, by running --force-new-cluster on the member that was not wiped.
        await Task.WhenAll(cluster.Members.Select(member => member.KillAsync()));
        survivor.ExtraArguments.Add("--force-new-cluster");
        survivor.Restart();
        await Ctl.To(survivor).UntilAsync(output => output == "key\nfirst\n", "get", "key");
    }

    [Theory]
    [InlineData("")]
    [GoReleases(From = "3.5")]
    public async Task A_member_that_was_left_out_of_a_snapshot_restore_does_not_bring_back_the_old_data(string release)
    {
        string restore = release.Length == 0 ? Programs.Etcdutl : GoEtcd.Of(release).SnapshotTool;
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd],
            release.Length == 0 ? [] : GoEtcd.Of(release).SnapshotFlags);
        Ctl ctl = Ctl.To(cluster.Members[0]);
        string snapshot = $"{cluster.Members[0].DataDirectory}.db";
        await ctl.RunAsync("put", "key", "good");
        await ctl.RunAsync("snapshot", "save", snapshot);
        await Ctl.To(cluster.Members[2]).RunAsync("put", "key", "mistake");
        await Task.WhenAll(cluster.Members.Select(member => member.KillAsync()));
        foreach (ClusterMember member in cluster.Members[..2])
        {
            member.Wipe();
            await RestoreAsync(restore, snapshot, member, cluster);
        }

        // The member that was not restored has the longer log and the higher term, so it would win the first election.
        cluster.Members[2].Restart();
        cluster.Members[0].Restart();
        await cluster.Members[0].LineAsync(Refused);
        cluster.Members[1].Restart();

        Assert.Equal("key\ngood\n", await ctl.UntilAsync(_ => true, "get", "key"));
        Assert.DoesNotContain("ready to serve", cluster.Members[2].Program!.Output, StringComparison.Ordinal);
    }

    /// <summary>Each has its peer port open before it looks for the other, so at least one of them finds the other.</summary>
    [Fact]
    public async Task Both_members_of_a_pair_with_a_leftover_force_flag_do_not_force_when_they_start_together()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd]);
        await Ctl.To(cluster.Members[0]).UntilAsync(_ => true, "put", "key", "value");
        await Task.WhenAll(cluster.Members.Select(member => member.Program!.StopAsync()));
        foreach (ClusterMember member in cluster.Members)
        {
            await File.WriteAllTextAsync($"{member.DataDirectory}/member/forced", "set at the last start\n");
            member.ExtraArguments.Add("--force-new-cluster");
        }

        cluster.Members.ForEach(member => member.Restart());

        Assert.Equal(1, await await Task.WhenAny(cluster.Members.Select(member => member.Program!.ExitAsync())));
        Assert.Contains(cluster.Members, member => member.Program!.Output.Contains("member/forced", StringComparison.Ordinal));
    }

    /// <summary>
    /// One of three members is restarted with --force-new-cluster. The other two must exit when they are restarted. Otherwise
    /// they would form a quorum and serve the old data alongside the recovered cluster.
    /// </summary>
    [Fact]
    public async Task Members_dropped_by_force_new_cluster_exit_even_if_the_flag_was_used_twice()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        await Task.WhenAll(cluster.Members.Select(member => member.KillAsync()));
        cluster.Members[0].ExtraArguments.Add("--force-new-cluster");
        cluster.Members[0].Restart();
        await Ctl.To(cluster.Members[0]).UntilAsync(_ => true, "put", "key", "value");
        await Ctl.To(cluster.Members[0]).RunAsync("member", "add", "typo", $"--peer-urls={Host.Loopback().PeerUrl}", LongTimeout);

        // A clean stop commits the database. After a kill, that may still have three voters, which rules out a second forcing.
        await cluster.Members[0].Program!.StopAsync();
        cluster.Members[0].Restart();
        await Ctl.To(cluster.Members[0]).UntilAsync(_ => true, "put", "key", "value");

        cluster.Members[1..].ForEach(member => member.Restart());

        int[] exitCodes = await Task.WhenAll(cluster.Members[1..].Select(member => member.Program!.ExitAsync()));
        Assert.Equal([0, 0], exitCodes);
        await Ctl.To(cluster.Members[0]).RunAsync("put", "key", "value");
    }

    /// <summary>
    /// The surviving member is the one that is restarted with --force-new-cluster. In one test case, it has lost the file
    /// member/history, which tells apart clusters with the same cluster ID. In the other, it is later removed from the cluster,
    /// wiped and added again.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Members_dropped_by_force_new_cluster_exit_even_if_the_surviving_member_has_lost_data_files(bool isReplaced)
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        ClusterMember first = cluster.Members[0];
        ClusterMember[] old = [.. cluster.Members[1..]];
        await Ctl.To(old).RunAsync("endpoint", "health");
        await Task.WhenAll(cluster.Members.Select(member => member.KillAsync()));
        if (!isReplaced)
        {
            File.Delete($"{first.DataDirectory}/member/history");
        }

        first.ExtraArguments.AddRange(["--force-new-cluster", "--strict-reconfig-check=false"]);
        first.Restart();
        await Ctl.To(first).UntilAsync(_ => true, "put", "key", "value");
        if (isReplaced)
        {
            string id = (await Ctl.To(first).RunAsync("member", "list")).Split(',')[0];
            var second = new ClusterMember("m4", Host.Loopback(), Programs.Etcd);
            cluster.Members.Add(second);
            second.Join(await Ctl.To(first).RunAsync("member", "add", "m4", $"--peer-urls={second.Host.PeerUrl}"));
            await Ctl.To(second).UntilAsync(_ => true, "member", "remove", id);
            await first.Program!.ExitAsync();
            first.Wipe();
            first.ExtraArguments.Clear();
            first.Join(await Ctl.To(second).UntilAsync(_ => true, "member", "add", first.Name,
                $"--peer-urls={first.Host.PeerUrl}", LongTimeout));
            await Ctl.To(first).UntilAsync(_ => true, "put", "key", "value");
        }

        Array.ForEach(old, member => member.Restart());

        int[] exitCodes = await Task.WhenAll(old.Select(member => member.Program!.ExitAsync()));
        Assert.Equal([0, 0], exitCodes);
        Assert.All(old, member => Assert.DoesNotContain("must be removed", member.Program!.Output, StringComparison.Ordinal));
    }

    /// <summary>
    /// The file member/history tells apart clusters with the same cluster ID, so it must be equal on all members of one cluster.
    /// This test restores a snapshot, runs etcd 3.5 on it, and then switches each member to Quorate. Quorate finds two oddities
    /// in the database: the members have no client URLs, and the restore has written a storage version newer than 3.5.
    /// </summary>
    [Theory]
    [GoReleases(From = "3.5", To = "3.5", EveryPatch = true)]
    public async Task Restored_members_still_count_as_one_cluster_after_a_rolling_upgrade_from_etcd_3_5(string release)
    {
        string go = GoEtcd.Of(release).Etcd;
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd]);
        await RestoreAllAsync(Programs.Etcdutl, cluster);
        cluster.Members.ForEach(member => member.Executable = go);
        cluster.Members.ForEach(member => member.Restart());
        await cluster.HealthyAsync();
        await Ctl.To(cluster.Members[0]).RunAsync("put", "key", "value");
        await Ctl.To(cluster.Members[1]).RunAsync("get", "key");

        foreach (ClusterMember member in cluster.Members)
        {
            await member.Program!.StopAsync();
            member.Executable = Programs.Etcd;
            member.ExtraArguments.Add("--compat-version=3.5");
            member.Restart();
            await cluster.HealthyAsync();
        }

        Assert.DoesNotContain(", ,", await Ctl.To(cluster.Members[0]).RunAsync("member", "list"), StringComparison.Ordinal);
        Assert.Single(cluster.Members.Select(member => File.ReadAllText($"{member.DataDirectory}/member/history")).Distinct());
    }

    /// <summary>
    /// A restore by etcdctl 3.4 leaves the members of the snapshot's original cluster in the database. They must not be mistaken
    /// for running members of the restored cluster.
    /// </summary>
    [Theory]
    [GoReleases(FullSizeOnly = "3.5")]
    public async Task A_cluster_starts_from_a_snapshot_restored_by_Go_etcd(string release)
    {
        string restore = GoEtcd.Of(release).SnapshotTool;
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd],
            GoEtcd.Of(release).SnapshotFlags);
        await RestoreAllAsync(restore, cluster);

        cluster.Members.ForEach(member => member.Restart());

        await cluster.HealthyAsync();
    }

    private static async Task RestoreAllAsync(string restore, TestCluster cluster)
    {
        string snapshot = $"{cluster.Members[0].DataDirectory}.db";
        await Ctl.To(cluster.Members[0]).UntilAsync(
            output => output.Contains("\"storageVersion\":\"3.7", StringComparison.Ordinal),
            "endpoint", "status", "--write-out=json");
        await Ctl.To(cluster.Members[0]).RunAsync("snapshot", "save", snapshot);
        foreach (ClusterMember member in cluster.Members)
        {
            await member.KillAsync();
            member.Wipe();
            await RestoreAsync(restore, snapshot, member, cluster);
        }
    }

    private static Task<string> RestoreAsync(string program, string snapshot, ClusterMember member, TestCluster cluster) =>
        Command.OutputAsync(program, ["snapshot", "restore", snapshot, "--data-dir", member.DataDirectory, "--name", member.Name,
            "--initial-advertise-peer-urls", member.Host.PeerUrl, "--initial-cluster", cluster.InitialCluster,
            "--initial-cluster-token", "etcd-cluster-1"]);

    private static async Task GrowAsync(TestCluster cluster, string name)
    {
        var member = new ClusterMember(name, Host.Loopback(), Programs.Etcd);
        cluster.Members.Add(member);
        member.Join(await Ctl.To(cluster.Members[0]).UntilAsync(_ => true, "member", "add", name,
            $"--peer-urls={member.Host.PeerUrl}", LongTimeout));
        await cluster.HealthyAsync();
    }
}
