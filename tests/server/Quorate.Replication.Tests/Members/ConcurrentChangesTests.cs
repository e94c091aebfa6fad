using Quorate.Protocol;
using Quorate.Server.Membership;

namespace Quorate.Replication.Tests.Members;

/// <summary>Changes of the members that are asked for at once: each is judged by what those before it have left.</summary>
public sealed class ConcurrentChangesTests
{
    /// <summary>Each of three would be allowed alone, and with all three the cluster would have no quorum.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Members_added_at_once_leave_a_quorum(bool throughAllMembers)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(TimeSpan.FromSeconds(10));
        Task<ClusterMember>[] changes =
        [
            .. Enumerable.Range(0, 3).Select(number => (throughAllMembers ? cluster[number] : cluster.Leader).Running
                .AddMemberAsync([$"http://10.0.1.{number}:2380"], isLearner: false, CancellationToken.None)),
        ];
        cluster.Until(() => Array.TrueForAll(changes, change => change.IsCompleted));
        Assert.Equal(2, changes.Count(change => change.IsCompletedSuccessfully));
        Assert.Equal(EtcdErrors.NotEnoughStartedMembers.Message,
            changes.Single(change => change.IsFaulted).Exception!.InnerException!.Message);
        Assert.Equal(5, cluster.Leader.Running.Cluster.Members.Count);
        cluster.Put(cluster[0], "key", "value");
    }

    /// <summary>One of five is down: of the four others two may go, not three.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Members_removed_at_once_leave_a_quorum(bool throughAllMembers)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c", "d", "e");
        VirtualMember down = cluster.Machines.First(machine => machine != cluster.Leader);
        down.Crash();
        cluster.RunFor(TimeSpan.FromSeconds(10));
        VirtualMember leader = cluster.Leader;
        VirtualMember[] others = [.. cluster.RunningMachines.Where(machine => machine != leader)];
        Task[] changes =
        [
            .. others.Select((machine, number) => (throughAllMembers ? others[(number + 1) % 3] : leader).Running
                .RemoveMemberAsync(machine.Running.Id, CancellationToken.None)),
        ];
        cluster.Until(() => Array.TrueForAll(changes, change => change.IsCompleted));
        Assert.True(changes.Count(change => change.IsCompletedSuccessfully) is 1 or 2);
        // The member that was asked may have gone itself meanwhile.
        Assert.All(changes.Where(change => change.IsFaulted), change => Assert.Contains(change.Exception!.InnerException!.Message,
            (string[])[EtcdErrors.UnhealthyCluster.Message, EtcdErrors.ServerStopped.Message]));
        cluster.Put(leader, "key", "value");
    }
}
