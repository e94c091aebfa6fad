using Quorate.Protocol;

namespace Quorate.Replication.Tests.Members;

/// <summary>With lease checkpoints enabled, the remaining TTL survives a leader change (spec 02 §11.3).</summary>
public sealed class LeaseCheckpointTests
{
    private const long Ttl = 900;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_leader_change_does_not_reset_the_remaining_TTL_of_a_checkpointed_lease(bool isRenewed)
    {
        var cluster = new VirtualCluster("a", "b", "c");
        cluster.Machines.ForEach(machine => machine.Adjust = options => options with { LeaseCheckpoint = true });
        cluster.Machines.ForEach(machine => machine.Start());
        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        cluster.Wait(cluster[0].Running.ProposeAsync(
            new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = 9, TTL = Ttl } }, CancellationToken.None)
                .AsTask());
        cluster.RunFor(TimeSpan.FromMinutes(6));
        Assert.All(cluster.Machines, machine => Assert.True(machine.Running.Leases.HasCheckpoint(9)));
        if (isRenewed)
        {
            Assert.Equal(Ttl, cluster.Wait(cluster[0].Running.RenewLeaseAsync(9, CancellationToken.None)));
        }

        VirtualMember next = cluster.Machines.First(machine => !machine.Running.IsLeader);
        cluster.Wait(cluster.Leader.Running.MoveLeaderAsync(next.Running.Id, CancellationToken.None));
        cluster.Until(() => next.Running.Leases.IsPrimary);
        long left = cluster.Wait(next.Running.LeaseTimeToLiveAsync(9, withKeys: false, CancellationToken.None)).TTL;
        Assert.InRange(left, isRenewed ? Ttl - 5 : 0, isRenewed ? Ttl + 5 : 610);
        next.Stop();
        next.Start();
        Assert.True(next.Running.Leases.HasCheckpoint(9));
    }

    [Fact]
    public void An_uncommitted_lease_checkpoint_of_a_former_leader_does_not_shorten_a_renewed_lease()
    {
        var cluster = new VirtualCluster("a", "b", "c");
        cluster.Machines.ForEach(machine => machine.Adjust = options => options with { LeaseCheckpoint = true });
        cluster.Machines.ForEach(machine => machine.Start());
        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        VirtualMember first = cluster.Leader;
        cluster.Wait(first.Running.ProposeAsync(
            new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = 9, TTL = Ttl } }, CancellationToken.None)
                .AsTask());
        cluster.RunFor(TimeSpan.FromMinutes(4));

        // The next log entry is the lease checkpoint. Disconnect the leader just as it sends that entry.
        cluster.Loses = message => !(first.IsConnected = message.Entries.Count == 0);
        cluster.Until(() => !first.IsConnected);
        cluster.Loses = null;
        cluster.Until(() => !first.Running.IsLeader && cluster.Machines.Exists(machine => machine.Running.Leases.IsPrimary));
        Assert.Equal(Ttl, cluster.Wait(cluster.Leader.Running.RenewLeaseAsync(9, CancellationToken.None)));
        first.IsConnected = true;
        cluster.RunFor(TimeSpan.FromSeconds(1));

        cluster.Wait(cluster.Leader.Running.MoveLeaderAsync(first.Running.Id, CancellationToken.None));
        cluster.Until(() => first.Running.Leases.IsPrimary);
        Assert.InRange(cluster.Wait(first.Running.LeaseTimeToLiveAsync(9, withKeys: false, CancellationToken.None)).TTL,
            Ttl - 5, Ttl + 5);
    }
}
