using Quorate.Protocol;
using Quorate.Raft.Messages;

namespace Quorate.Replication.Tests.Members;

/// <summary>A leader whose process exits is replaced at once, and the calls that were waiting for it complete.</summary>
public sealed class FailoverTests
{
    /// <summary>
    /// The followers must elect the new leader in the very next term, without waiting for the election timeout.
    /// </summary>
    /// <param name="order">
    /// One digit per follower, in the order in which the followers notice that the leader has stopped. A space lets the cluster
    /// run until it is idle before the next follower notices.
    /// </param>
    [Theory]
    [InlineData(3, "01")]
    [InlineData(3, "0 1")]
    [InlineData(3, "1 0")]
    [InlineData(5, "0123")]
    [InlineData(5, "0 1 2")]
    [InlineData(5, "3 2 1")]
    [InlineData(5, "1 30 2")]
    public void Followers_elect_a_new_leader_immediately_when_they_notice_that_the_leader_has_stopped(
        int size, string order)
    {
        (VirtualCluster cluster, VirtualMember leader, VirtualMember[] followers) = Start(size);
        ulong term = leader.Running.Term;
        leader.IsConnected = false;

        foreach (string step in order.Split(' '))
        {
            ReportStopped(leader, step.Select(place => followers[place - '0']));
            cluster.Settle();
        }

        Assert.Equal(term + 1, Assert.Single(followers, follower => follower.Running.IsLeader).Running.Term);
    }

    [Fact]
    public void A_candidate_waits_for_the_vote_of_the_restarted_old_leader_without_starting_another_term()
    {
        (VirtualCluster cluster, VirtualMember leader, VirtualMember[] followers) = Start(2);
        ulong term = leader.Running.Term;
        leader.Crash();
        leader.Start();
        int requests = 0;
        cluster.Loses = message => (message.Type == MessageType.Vote && ++requests > 0) || requests > 100;

        ReportStopped(leader, followers);
        cluster.Settle();

        Assert.Equal((1, term + 1), (requests, followers[0].Running.Term));
    }

    [Fact]
    public void Candidates_repeat_the_election_immediately_after_a_split_vote()
    {
        (VirtualCluster cluster, VirtualMember leader, VirtualMember[] followers) = Start(5);
        ulong term = leader.Running.Term;
        ulong[] ids = [.. followers.Select(follower => follower.Running.Id)];
        List<Message> late = [];
        leader.IsConnected = false;

        // Split the vote: delay messages so that followers 2 and 3 both campaign, and get the votes of 0 and 1 respectively.
        cluster.Loses = message =>
        {
            bool isLate = (message.Type, Array.IndexOf(ids, message.From), Array.IndexOf(ids, message.To))
                is (_, 2, 3) or (_, 3, 2) or (MessageType.Vote, 2, 1) or (MessageType.Vote, 3, 0);
            late.AddRange(isLate ? [message] : []);
            return isLate;
        };
        ReportStopped(leader, followers);
        cluster.Settle();
        Assert.All(followers, follower => Assert.Equal((term + 1, false), (follower.Running.Term, follower.Running.IsLeader)));

        cluster.Loses = null;
        late.ForEach(message => cluster.Carry(cluster.Find(message.From), message));
        cluster.Settle();

        Assert.Equal(term + 2, Assert.Single(followers, follower => follower.Running.IsLeader).Running.Term);
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(0, 1)]
    [InlineData(1, 0)]
    [InlineData(1, 1)]
    public void The_follower_with_the_longer_log_wins_the_election_no_matter_who_campaigns_first(
        int longer, int first)
    {
        (VirtualCluster cluster, VirtualMember leader, VirtualMember[] followers) = Start(3);
        cluster.Loses = message => message.To == followers[1 - longer].Running.Id;
        cluster.Put(leader, "last", "value");
        (cluster.Loses, leader.IsConnected) = (null, false);

        foreach (int place in (int[])[first, 1 - first])
        {
            ReportStopped(leader, [followers[place]]);
            cluster.Settle();
        }

        Assert.True(followers[longer].Running.IsLeader);
        Assert.Equal("value", VirtualCluster.Peek(followers[1 - longer], "last"));
    }

    /// <summary>
    /// In each test case, either pre-vote is off, or only a minority of the members believes that the leader has stopped.
    /// </summary>
    [Theory]
    [InlineData(3, 1, true)]
    [InlineData(5, 2, true)]
    [InlineData(3, 2, false)]
    public void A_false_report_that_the_leader_has_stopped_causes_no_election(
        int size, int reporters,
        bool hasPreVote)
    {
        (VirtualCluster cluster, VirtualMember leader, VirtualMember[] followers) = Start(size, hasPreVote);
        ulong term = leader.Running.Term;

        for (int round = 0; round < 50; round++)
        {
            ReportStopped(leader, followers.Take(reporters));
            cluster.RunFor(TimeSpan.FromMilliseconds(70));
        }

        cluster.Put(followers[0], "key", "value");
        Assert.Equal((true, term), (leader.Running.IsLeader, leader.Running.Term));
    }

    /// <summary>
    /// When a follower notices that the leader has stopped, it campaigns without waiting for its election timeout. After that
    /// timeout, the other followers campaign too. The first follower must then grant their pre-vote requests, because competing
    /// with them could split the vote.
    /// </summary>
    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    public void A_follower_that_campaigned_before_its_election_timeout_grants_pre_votes_after_that_timeout(
        int size)
    {
        (VirtualCluster cluster, VirtualMember leader, VirtualMember[] followers) = Start(size);
        VirtualMember early = followers[^1];
        (cluster.Loses, leader.IsConnected) = (message => message.Type == MessageType.PreVote, false);
        ReportStopped(leader, [early]);
        cluster.RunFor(early.Running.Options.ElectionTimeout);
        Message own = early.Sent.Last(message => message.Type == MessageType.PreVote);

        early.Running.Receive(new Message
        {
            Type = MessageType.PreVote,
            From = followers[0].Running.Id,
            To = early.Running.Id,
            Term = own.Term,
            Index = own.Index,
            LogTerm = own.LogTerm,
        });
        cluster.Settle();

        Assert.Contains(early.Sent, message => message is { Type: MessageType.PreVoteResp, Reject: false }
            && message.Term == own.Term);
    }

    [Fact]
    public void Requests_that_were_forwarded_to_a_failed_leader_succeed_under_the_new_leader()
    {
        (VirtualCluster cluster, VirtualMember leader, VirtualMember[] followers) = Start(3);
        leader.IsConnected = false;
        Task[] calls =
        [
            .. followers.Select(follower => cluster.Propose(follower, follower.Name, "value")),
            .. followers.Select(follower => follower.Running.ReadBarrierAsync(CancellationToken.None).AsTask()),
        ];
        cluster.Settle();

        ReportStopped(leader, followers);
        cluster.Settle();

        Assert.All(calls, call => Assert.True(call.IsCompletedSuccessfully));
        Assert.All(followers, follower => Assert.Equal(1, VersionOf(follower, follower.Name)));
    }

    [Fact]
    public void A_retried_write_is_applied_once_even_if_the_original_reaches_the_old_leader_after_the_election()
    {
        (VirtualCluster cluster, VirtualMember leader, VirtualMember[] followers) = Start(3);
        leader.IsConnected = false;
        Task write = cluster.Propose(followers[0], "key", "value");
        cluster.Settle();
        Message late = followers[0].Sent.Last(message => message.Type == MessageType.Prop);
        cluster.Wait(write);
        leader.IsConnected = true;
        cluster.Until(() => VirtualCluster.Peek(leader, "key") is not null);

        cluster.Carry(followers[0], late);
        cluster.RunFor(TimeSpan.FromSeconds(1));

        Assert.Equal(1, VersionOf(leader, "key"));
    }

    [Fact]
    public void A_follower_does_not_retry_a_forwarded_write_after_receiving_a_snapshot_that_may_contain_the_write()
    {
        var cluster = new VirtualCluster("a", "b", "c");
        cluster.Machines.ForEach(machine => machine.Adjust = options =>
            options with { SnapshotCount = 5, SnapshotCatchUpEntries = 2 });
        (VirtualMember leader, VirtualMember[] followers) = Start(cluster);
        ulong lagging = followers[0].Running.Id;
        bool hasSnapshot = false;
        followers[0].SnapshotReceived = _ => hasSnapshot = true;
        cluster.Loses = message => message.To == lagging && message.Type == MessageType.App;
        Task write = cluster.Propose(followers[0], "key", "value");
        for (int count = 0; count < 300; count++)
        {
            cluster.Put(leader, "other", "value");
        }

        cluster.Loses = null;
        cluster.Until(() => hasSnapshot && VirtualCluster.Peek(followers[0], "key") is not null);
        leader.IsConnected = false;
        ReportStopped(leader, followers);

        Assert.Equal(EtcdErrors.TimedOutDueToLeaderFailure.Message,
            Assert.Throws<EtcdException>(() => cluster.Wait(write)).Message);
        Assert.Equal(1, VersionOf(followers[1], "key"));
    }

    private static (VirtualCluster Cluster, VirtualMember Leader, VirtualMember[] Followers) Start(int size,
        bool hasPreVote = true)
    {
        var cluster = new VirtualCluster([.. Enumerable.Range(1, size).Select(number => $"m{number}")]);
        cluster.Machines.ForEach(machine => machine.Adjust = options => options with { PreVote = hasPreVote });
        (VirtualMember leader, VirtualMember[] followers) = Start(cluster);
        return (cluster, leader, followers);
    }

    private static (VirtualMember Leader, VirtualMember[] Followers) Start(VirtualCluster cluster)
    {
        cluster.Machines.ForEach(machine => machine.Start());
        cluster.Until(() =>
            cluster.Machines.TrueForAll(machine => machine.Running is { IsReady: true, Cluster.Version: not null }));
        cluster.RunFor(TimeSpan.FromSeconds(1));
        return (cluster.Leader,
            [.. cluster.Machines.Where(machine => machine != cluster.Leader).OrderBy(each => each.Running.Id)]);
    }

    private static void ReportStopped(VirtualMember stopped, IEnumerable<VirtualMember> observers)
    {
        foreach (VirtualMember observer in observers)
        {
            observer.Running.ReportStopped(stopped.Running.Id);
        }
    }

    private static long VersionOf(VirtualMember member, string key)
    {
        using Mvcc.RangeResult result =
            member.Running.Keyspace.Range(new RangeRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8(key) });
        return result.ToResponse().Kvs.Single().Version;
    }
}
