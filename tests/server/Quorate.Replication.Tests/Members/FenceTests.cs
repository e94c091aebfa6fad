using Quorate.Replication.Membership;
using Quorate.Server.Replication;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;

namespace Quorate.Replication.Tests.Members;

/// <summary>A member stores why it must not run, and only on sufficient evidence.</summary>
public sealed class FenceTests
{
    [Fact]
    public void A_member_that_has_noticed_lost_entries_starts_again_only_by_force()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember old = cluster.Machines.First(machine => !machine.Running.IsLeader);
        ulong id = old.Running.Id;
        SimulatedDisk snapshot = old.Disk.Copy(1);
        cluster.Write(3);
        old.Crash();
        old.Disk = snapshot;
        old.Start();
        cluster.Until(() => old.Running.Stopped.IsCompleted);
        cluster.Machines.ForEach(machine => machine.Crash());

        BootstrapException refusal = Assert.Throws<BootstrapException>(() => old.Start());
        Assert.StartsWith("tocommit(", refusal.Message, StringComparison.Ordinal);
        Assert.Contains($"`etcdctl member remove {id:x}`", refusal.Advice, StringComparison.Ordinal);

        foreach (bool forces in (bool[])[true, false])
        {
            old.Adjust = options => options with { ForceNewCluster = forces };
            old.Start();
            cluster.Until(() => old.Running.IsReady);
            old.Stop();
        }
    }

    [Theory]
    [InlineData(false, 0, true)]
    [InlineData(true, 0, false)]
    [InlineData(true, 7, true)]
    public void A_restored_member_is_fenced_only_by_a_leader_that_is_known_to_share_its_lineage(bool isGo, ulong run,
        bool isFenced)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember old = cluster.Machines.First(machine => !machine.Running.IsLeader);
        SimulatedDisk restored = old.Disk.Copy(1);
        new LineageFile(restored.Mount(), "/data/member").Write(Lineage.RestoredElsewhere with { Run = run });
        cluster.Leader.ImitatesGo = isGo;
        cluster.Write(3);
        old.Crash();
        old.Disk = restored;
        old.Start();
        cluster.Until(() => old.Running.Stopped.IsCompleted);
        cluster.Machines.ForEach(machine => machine.Crash());

        Assert.Equal(isFenced, Record.Exception(() => old.Start()) is BootstrapException);
    }

    [Theory]
    [InlineData("founded-0-1\nstart it with --force-new-cluster\n", "bootstrapped a second cluster", "start it with")]
    [InlineData("\r\nrun `etcdutl recover`\r\nthe error\r\n", "the error", "run `etcdutl recover`")]
    [InlineData("f@unded-0-1\n#?! --force-new-cluster\nthe error\n", "history is damaged", "replace this member")]
    [InlineData("founded-0-1\n#?! --force-new-cluster\nthe error\n\ncrc32c 0\n", "history is damaged", "replace this member")]
    public void A_fence_holds_if_it_is_from_an_earlier_release_or_damaged(string content, string error, string advice)
    {
        VirtualMember machine = VirtualCluster.Started("a")[0];
        machine.Stop();
        new MarkerFile(machine.Disk.Mount(), "/data/member", "history").Write(content);

        BootstrapException refusal = Assert.Throws<BootstrapException>(() => machine.Start());
        Assert.Contains(error, refusal.Message, StringComparison.Ordinal);
        Assert.StartsWith(advice, refusal.Advice, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("some\ngarbage")]
    [InlineData("LINEAGE\ngarbage\nmore garbage")]
    [InlineData("founded-0-bad\n\n\n\ncrc32c 12345678")]
    public void Damage_is_no_fence_and_the_member_learns_its_lineage_again(string content)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        Lineage lineage = cluster[0].Running.Lineage!;
        cluster[0].Stop();
        new MarkerFile(cluster[0].Disk.Mount(), "/data/member", "history").Write(content.Replace("LINEAGE", $"{lineage}"));

        cluster[0].Start();
        cluster.Until(() => cluster[0].Running is { IsReady: true, Lineage: not null });

        Assert.Equal(lineage, cluster[0].Running.Lineage);
        Assert.Single(cluster[0].Lines, line => line.Contains("member/history is damaged", StringComparison.Ordinal));
    }

    [Fact]
    public void A_lineage_that_has_lost_its_last_digit_is_damaged_and_not_another_lineage()
    {
        IFileSystem files = new SimulatedDisk(1).Mount();
        var history = new LineageFile(files, "/data/member");
        history.Write(Lineage.Parse("restored-5-ab"));
        using (IFile file = files.Open("/data/member/history", OpenMode.Create))
        {
            file.SetLength("restored-5-a".Length);
        }

        Assert.True(history.IsDamaged);
        Assert.Null(history.Read());
    }

    [Theory]
    [InlineData(2, false)]
    [InlineData(3, true)]
    public void A_new_cluster_with_data_stops_only_for_an_old_one_with_a_quorum(int voters, bool stops)
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        while (cluster.Machines.Count < voters)
        {
            VirtualMember added = cluster.AddMachine($"m{cluster.Machines.Count}");
            cluster.Wait(cluster.Leader.Running.AddMemberAsync([added.PeerUrl], isLearner: false, default));
            added.Start(joins: true);
            cluster.RunFor(TimeSpan.FromSeconds(6));
        }

        cluster.Loses = _ => true;
        cluster.InitialCluster = [cluster.InitialCluster[0]];
        cluster[0].Wipe();
        cluster[0].Start();
        cluster.Until(() => cluster[0].Running.IsReady);
        cluster.Put(cluster[0], "key", "new");

        cluster[0].Running.ReportStranger(cluster[1].Running.Id, [cluster[1].PeerUrl]);
        cluster.RunFor(TimeSpan.FromSeconds(3));

        Assert.Equal(stops, cluster[0].Running.Stopped.IsCompleted);
        cluster[0].Crash();
        Assert.Equal(stops, Record.Exception(() => cluster[0].Start()) is BootstrapException);
    }
}
