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
    [InlineData(false)]
    [InlineData(true)]
    public void A_restored_member_is_fenced_only_by_a_leader_that_names_its_lineage(bool isGo)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember old = cluster.Machines.First(machine => !machine.Running.IsLeader);
        SimulatedDisk restored = old.Disk.Copy(1);
        new LineageFile(restored.Mount(), "/data/member").Write(Lineage.RestoredElsewhere);
        cluster.Leader.ImitatesGo = isGo;
        cluster.Write(3);
        old.Crash();
        old.Disk = restored;
        old.Start();
        cluster.Until(() => old.Running.Stopped.IsCompleted);
        cluster.Machines.ForEach(machine => machine.Crash());

        Assert.Equal(!isGo, Record.Exception(() => old.Start()) is BootstrapException);
    }

    [Fact]
    public void The_fence_of_an_earlier_release_holds()
    {
        VirtualMember machine = VirtualCluster.Started("a")[0];
        machine.Stop();
        using (IFile file = machine.Disk.Mount().Open("/data/member/history", OpenMode.Create))
        {
            file.SetLength(0);
            file.Write(0, "founded-0-1\nthe remedy\n"u8);
        }

        BootstrapException refusal = Assert.Throws<BootstrapException>(() => machine.Start());
        Assert.Contains("bootstrapped a second cluster", refusal.Message, StringComparison.Ordinal);
        Assert.Equal("the remedy", refusal.Advice);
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

        ((IPeerHandler)cluster[0].Running).ReportStranger(cluster[1].Running.Id, [cluster[1].PeerUrl]);
        cluster.RunFor(TimeSpan.FromSeconds(3));

        Assert.Equal(stops, cluster[0].Running.Stopped.IsCompleted);
        cluster[0].Crash();
        Assert.Equal(stops, Record.Exception(() => cluster[0].Start()) is BootstrapException);
    }
}
