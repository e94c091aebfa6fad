using Quorate.Protocol;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Tests.Members;

/// <summary>Each of several concurrent membership changes is checked against the result of the earlier ones.</summary>
public sealed class ConcurrentChangesTests
{
    /// <summary>
    /// Three members that never start are added to a cluster of three. The third addition would break the quorum.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Concurrent_member_additions_cannot_together_break_the_quorum(bool throughAllMembers)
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

    /// <summary>One of five members is down, so at most two of the running members may be removed.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Concurrent_member_removals_cannot_together_break_the_quorum(bool throughAllMembers)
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
        // A removal can also fail with "server stopped", if the member that handles it was itself removed in the meantime.
        Assert.All(changes.Where(change => change.IsFaulted), change => Assert.Contains(change.Exception!.InnerException!.Message,
            (string[])[EtcdErrors.UnhealthyCluster.Message, EtcdErrors.ServerStopped.Message]));
        cluster.Put(leader, "key", "value");
    }
}
