using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Tests.Members;

public sealed class ClusterTests
{
    [Fact]
    public void A_put_sent_to_any_member_is_visible_on_every_member()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        foreach (VirtualMember writer in cluster.Machines)
        {
            cluster.Put(writer, writer.Name, "value");
            foreach (VirtualMember reader in cluster.Machines)
            {
                Assert.Equal("value", cluster.Get(reader, writer.Name));
            }
        }

        Assert.Single(cluster.Machines.Select(machine => machine.Running.Keyspace.HashKv(0)).Distinct());
        Assert.Equal(["a", "b", "c"], cluster[0].Running.Cluster.Sorted.Select(member => member.Name).Order());
        Assert.Equal(new Version(3, 7), cluster[0].Running.Cluster.Version);
    }

    [Fact]
    public void Concurrent_proposals_are_batched_into_few_disk_syncs()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        long syncs = cluster.Leader.Disk.Syncs;
        Task<object>[] puts = [.. Enumerable.Range(0, 500).Select(number =>
            cluster.Propose(cluster.Leader, $"key{number}", "value"))];
        cluster.Wait(Task.WhenAll(puts));
        Assert.True(cluster.Leader.Disk.Syncs - syncs < 20);
        Assert.Equal(501, cluster.Leader.Running.Keyspace.Revision);
    }

    [Fact]
    public void A_crashed_leader_catches_up_with_the_new_leader_after_a_restart()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.Put(cluster[0], "before", "1");
        VirtualMember lost = cluster.Leader;
        lost.Crash();
        cluster.Until(() => cluster.RunningMachines.Any(machine => machine.Running.IsLeader));
        VirtualMember other = cluster.RunningMachines.First();
        cluster.Put(other, "after", "2");
        lost.Start();
        cluster.Until(() => lost.Running.IsReady);
        Assert.Equal("1", cluster.Get(lost, "before"));
        Assert.Equal("2", cluster.Get(lost, "after"));
    }

    [Fact]
    public void No_acknowledged_write_is_lost_when_all_members_crash_at_once()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        for (int number = 0; number < 20; number++)
        {
            cluster.Put(cluster[number % 3], $"key{number}", "value");
        }

        cluster.Machines.ForEach(machine => machine.Crash());
        cluster.Machines.ForEach(machine => machine.Start());
        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        for (int number = 0; number < 20; number++)
        {
            Assert.Equal("value", cluster.Get(cluster[(number + 1) % 3], $"key{number}"));
        }
    }

    [Fact]
    public void A_follower_receives_a_snapshot_if_the_leader_has_compacted_the_log_entries_that_it_missed()
    {
        var cluster = new VirtualCluster("a", "b", "c");
        cluster.Machines.ForEach(machine => machine.Adjust = options =>
            options with { SnapshotCount = 50, SnapshotCatchUpEntries = 10 });
        cluster.Machines.ForEach(machine => machine.Start());
        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        VirtualMember away = cluster.Machines.First(machine => !machine.Running.IsLeader);
        away.Stop();
        for (int number = 0; number < 300; number++)
        {
            cluster.Put(cluster.Leader, $"key{number}", "value");
        }

        cluster.RunFor(TimeSpan.FromSeconds(1));
        away.Lines.Clear();
        away.Start();
        cluster.Until(() => away.Running.IsReady);
        Assert.Contains(away.Lines, line => line.Contains("applied snapshot", StringComparison.Ordinal));
        Assert.Equal("value", cluster.Get(away, "key299"));
        cluster.Put(away, "behind", "snapshot");
        Assert.Equal("snapshot", cluster.Get(cluster.Leader, "behind"));
        Assert.Single(cluster.Machines.Select(machine => machine.Running.Keyspace.HashKv(
            cluster.Leader.Running.Keyspace.Revision)).Distinct());

        away.Crash();
        away.Start();
        cluster.Until(() => away.Running.IsReady);
        Assert.Equal("snapshot", cluster.Get(away, "behind"));
        Assert.Equal("value", cluster.Get(away, "key0"));
    }

    [Fact]
    public void Writes_and_reads_time_out_without_a_quorum()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember alone = cluster.Machines.First(machine => !machine.Running.IsLeader);
        cluster.Machines.Where(machine => machine != alone).ToList().ForEach(machine => machine.Crash());
        Task<object> early = cluster.Propose(alone, "key", "early");
        cluster.Until(() => alone.Running.LeaderId == 0);
        Task<object> late = cluster.Propose(alone, "key", "late");
        Task read = alone.Running.ReadBarrierAsync(CancellationToken.None).AsTask();
        EtcdException error = Assert.Throws<EtcdException>(() => cluster.Wait(late));
        Assert.Equal((Grpc.Core.StatusCode.DeadlineExceeded, "context deadline exceeded"), (error.Code, error.Message));
        error = Assert.Throws<EtcdException>(() => cluster.Wait(early));
        Assert.StartsWith("etcdserver: request timed out", error.Message, StringComparison.Ordinal);
        Assert.Equal("etcdserver: request timed out", Assert.Throws<EtcdException>(() => cluster.Wait(read)).Message);
    }

    [Fact]
    public void Cancelling_a_pending_proposal_throws_OperationCanceledException()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember alone = cluster.Machines.First(machine => !machine.Running.IsLeader);
        cluster.Machines.Where(machine => machine != alone).ToList().ForEach(machine => machine.Crash());
        using var cancellation = new CancellationTokenSource();
        Task<object> put = cluster.Propose(alone, "key", "value", cancellation.Token);
        cancellation.Cancel();
        Assert.Throws<OperationCanceledException>(() => cluster.Wait(put));
    }

    [Fact]
    public void A_leader_transfers_leadership_when_it_receives_MoveLeader_or_shuts_down()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember first = cluster.Leader, second = cluster.Machines.First(machine => machine != first);
        EtcdException error = Assert.Throws<EtcdException>(() =>
            cluster.Wait(second.Running.MoveLeaderAsync(first.Running.Id, CancellationToken.None)));
        Assert.Equal("etcdserver: not leader", error.Message);
        error = Assert.Throws<EtcdException>(() => cluster.Wait(first.Running.MoveLeaderAsync(1234, CancellationToken.None)));
        Assert.Equal("etcdserver: bad leader transferee", error.Message);
        ulong term = first.Running.Term;
        cluster.Wait(first.Running.MoveLeaderAsync(second.Running.Id, CancellationToken.None));
        cluster.Until(() => second.Running.IsLeader);
        Assert.Equal(term + 1, second.Running.Term);
        DateTimeOffset before = cluster.Time.GetUtcNow();
        second.Stop();
        Assert.Contains(cluster.RunningMachines, machine => machine.Running.IsLeader);
        Assert.True(cluster.Time.GetUtcNow() - before < TimeSpan.FromSeconds(1));
    }

    [Fact]
    public void A_follower_forwards_lease_renewals_and_TTL_requests_to_the_leader()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember follower = cluster.Machines.First(machine => !machine.Running.IsLeader);
        cluster.Wait(follower.Running.ProposeAsync(
            new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = 9, TTL = 60 } }, CancellationToken.None)
                .AsTask());
        Assert.Equal(60, cluster.Wait(follower.Running.RenewLeaseAsync(9, CancellationToken.None)));
        LeaseTimeToLiveResponse lease = cluster.Wait(follower.Running.LeaseTimeToLiveAsync(9, true, CancellationToken.None));
        Assert.Equal((9, 60), (lease.ID, lease.GrantedTTL));
        Assert.Equal(0, cluster.Wait(follower.Running.RenewLeaseAsync(10, CancellationToken.None)));
    }

    /// <summary>Also checks that the members publish their client URLs.</summary>
    [Fact]
    public void A_new_cluster_starts_with_the_same_raft_index_and_term_as_etcd()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        Message append = cluster.Machines.SelectMany(machine => machine.Sent)
            .First(message => message.Type == MessageType.App && message.Entries.Count > 0);
        Assert.Equal(4UL, append.Entries[0].Index);
        Assert.Equal(2UL, append.Term);
        ClusterMember first = cluster[0].Running.Cluster.Sorted[0];
        Assert.Equal([cluster.Find(first.Id).ClientUrl], first.ClientUrls);
    }

    [Fact]
    public void All_members_publish_their_name_and_client_URLs_as_v2_requests_if_one_member_emulates_etcd_3_4()
    {
        var cluster = new VirtualCluster("a", "b", "c");
        cluster[1].CompatVersion = new Version(3, 4);
        cluster.Machines.ForEach(machine => machine.Start());
        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady
            && machine.Running.Cluster.Version is not null));
        Assert.Equal(new Version(3, 4), cluster[0].Running.Cluster.Version);
        Entry[] entries = [.. cluster.Machines.SelectMany(machine => machine.Sent)
            .Where(message => message.Type == MessageType.App)
            .SelectMany(message => message.Entries).Where(entry => entry.Type == EntryType.Normal && entry.Data.Length > 0)];
        Assert.NotEmpty(entries);
        Assert.All(entries, entry => Assert.Equal("PUT", Request.Parser.ParseFrom(entry.Data.Span).Method));
        Assert.Equal(1, cluster[0].Running.Keyspace.Revision);
    }
}
