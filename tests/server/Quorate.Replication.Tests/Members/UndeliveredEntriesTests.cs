using Quorate.Raft.Messages;

namespace Quorate.Replication.Tests.Members;

/// <summary>A leader that cannot commit hands over if its entries do not arrive, and stays if that would not help.</summary>
public sealed class UndeliveredEntriesTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_leader_whose_links_drop_entries_hands_over_to_the_follower_with_the_longest_log(int lagging)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember old = cluster.Leader;
        VirtualMember[] others = [.. cluster.Machines.Except([old])];
        ulong term = old.Running.Term;
        DropEntries(cluster, old, [others[lagging]]);
        cluster.Put(old, "key", "acknowledged");
        DropEntries(cluster, old, others);

        WriteFor(cluster, old, 6);
        Assert.Same(old, cluster.Leader);
        WriteFor(cluster, old, 2);
        Assert.Same(others[1 - lagging], cluster.Leader);

        WriteFor(cluster, cluster.Leader, 30);
        Assert.Equal(("acknowledged", term + 1), (cluster.Get(others[lagging], "key"), cluster.Leader.Running.Term));
    }

    [Fact]
    public void The_leader_hands_over_even_if_the_stream_of_one_follower_keeps_jamming()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember old = cluster.Leader, jammed = cluster.Machines.First(machine => machine != old);
        DateTimeOffset start = cluster.Time.GetUtcNow();
        cluster.Loses = message => (message.From == old.Running.Id && message.Type == MessageType.App)
            || (message.From == jammed.Running.Id && message.To == old.Running.Id
                && (cluster.Time.GetUtcNow() - start).TotalSeconds % 5 > 0.3);

        WriteFor(cluster, old, 11);

        Assert.NotSame(old, cluster.Leader);
    }

    [Fact]
    public void A_follower_that_does_receive_the_entries_counts_for_the_new_majority()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c", "d", "e");
        VirtualMember old = cluster.Leader;
        VirtualMember[] others = [.. cluster.Machines.Except([old])];
        others[0].Crash();
        DropEntries(cluster, old, others[1..3]);

        WriteFor(cluster, old, 8);

        Assert.Same(others[3], cluster.Leader);
        cluster.Put(others[1], "key", "value");
    }

    [Theory]
    [InlineData("all disks hang")]
    [InlineData("the followers' disks hang")]
    [InlineData("one follower gets no entries")]
    [InlineData("one follower gets no entries, and the other's disk hangs")]
    [InlineData("one follower gets no entries, and the other is down")]
    [InlineData("the followers get no entries, and run another program")]
    public void The_leader_stays_without_evidence_that_the_others_would_do_better(string fault)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember leader = cluster.Leader;
        List<VirtualMember> others = [.. cluster.Machines.Except([leader])];
        switch (fault)
        {
            case "all disks hang":
                cluster.Machines.ForEach(HangDisk);
                break;
            case "the followers' disks hang":
                others.ForEach(HangDisk);
                break;
            case "one follower gets no entries":
                DropEntries(cluster, leader, [others[0]]);
                break;
            case "one follower gets no entries, and the other's disk hangs":
                DropEntries(cluster, leader, [others[0]]);
                HangDisk(others[1]);
                break;
            case "one follower gets no entries, and the other is down":
                DropEntries(cluster, leader, [.. others]);
                WriteFor(cluster, leader, 5);
                others[1].IsConnected = false;
                break;
            default:
                cluster.Loses = message =>
                {
                    if (message is not { Type: MessageType.HeartbeatResp, Index: > 0 })
                    {
                        return message.Type == MessageType.App;
                    }

                    cluster.Carry(cluster.Find(message.From),
                        new Message { Type = message.Type, From = message.From, To = message.To, Term = message.Term });
                    return true;
                };
                break;
        }

        WriteFor(cluster, leader, 30);

        Assert.Same(leader, cluster.Leader);
        Assert.DoesNotContain(leader.Sent, message => message.Type == MessageType.TimeoutNow);
    }

    [Fact]
    public void If_no_link_carries_entries_each_leader_stays_for_a_request_timeout()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        ulong term = cluster.Leader.Running.Term;
        cluster.Loses = message => message is { Type: MessageType.App, Entries.Count: > 0 };

        WriteFor(cluster, cluster[0], 70);
        Assert.InRange(cluster.Machines.Sum(each => each.Sent.Count(sent => sent.Type == MessageType.TimeoutNow)), 1, 10);
        Assert.InRange(cluster[0].Running.Term, term + 1, term + 20);

        cluster.Loses = null;
        cluster.Put(cluster[0], "key", "value");
    }

    private static void HangDisk(VirtualMember machine) => machine.MayRun = loop => loop != "log-writer";

    private static void DropEntries(VirtualCluster cluster, VirtualMember from, VirtualMember[] to) =>
        cluster.Loses = message => message is { Type: MessageType.App, Entries.Count: > 0 } && message.From == from.Running.Id
            && to.Contains(cluster.Find(message.To));

    private static void WriteFor(VirtualCluster cluster, VirtualMember machine, int seconds)
    {
        for (int second = 0; second < seconds; second++)
        {
            _ = cluster.Propose(machine, "load", "value");
            cluster.RunFor(TimeSpan.FromSeconds(1));
        }
    }
}
