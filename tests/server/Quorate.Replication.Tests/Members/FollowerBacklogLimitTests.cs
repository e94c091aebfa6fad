using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Raft.Messages;

namespace Quorate.Replication.Tests.Members;

/// <summary>A leader with much memory sends uncommitted entries to a follower with little. The third member is stopped.</summary>
public sealed class FollowerBacklogLimitTests
{
    private const int ValueSize = 1_000_000;

    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");
    private readonly VirtualMember _large, _small, _third;

    public FollowerBacklogLimitTests()
    {
        _large = _cluster.Leader;
        (_small, _third) = (_cluster.Machines.First(each => each != _large), _cluster.Machines.Last(each => each != _large));
        _small.Stop();
        _small.Adjust = options => options with { MaxBacklogBytes = 2_500_000, HeapLimit = () => 32 << 20 };
        _small.Start();
        _cluster.Until(() => _small.Running.IsReady);
        _third.Stop();
        _cluster.Put(_small, "first", "1");
    }

    private long StoredValues => _small.Running.Loop.Node.LogEntries.Bytes / ValueSize;

    [Fact]
    public void A_follower_stores_only_its_share_of_uncommitted_entries_and_all_commit_although_its_responses_were_lost()
    {
        _cluster.Loses = message => message.Type == MessageType.AppResp;
        Append(10);
        Assert.Equal(3, StoredValues);

        _cluster.Loses = null;
        _cluster.Until(() => VirtualCluster.Peek(_small, "10") is not null);
    }

    [Fact]
    public void A_follower_exceeds_its_share_for_the_entries_that_a_new_leader_has_inherited()
    {
        Inherit(10);

        _cluster.Until(() => VirtualCluster.Peek(_small, "10") is not null);
    }

    [Fact]
    public void Inherited_entries_that_would_fill_the_heap_wait_until_another_member_has_committed_them()
    {
        Inherit(20);
        _cluster.Until(() => _small.Lines.Exists(line => line.Contains("uncommitted entries do not fit")));
        Assert.Equal(12, StoredValues);

        _small.Crash();
        _small.Start();
        _third.Start();
        _cluster.Until(() => VirtualCluster.Peek(_small, "12") is not null && _cluster.RunningMachines.All(IsCurrent));
        _cluster.Put(_small, "last", "1");

        static bool IsCurrent(VirtualMember machine) => machine.Running.Loop.Node.LogEntries is var log
            && log.Applied == log.LastIndex;
    }

    private void Inherit(int count)
    {
        _small.Stop();
        Append(count);
        _cluster.Until(() => !_large.Running.IsLeader);
        _small.Start();
    }

    /// <summary>Appends puts without the proposal window, as a Go leader does.</summary>
    private void Append(int count)
    {
        var value = ByteString.CopyFrom(new byte[ValueSize]);
        for (int number = 1; number <= count; number++)
        {
            var put = new PutRequest { Key = ByteString.CopyFromUtf8($"{number}"), Value = value };
            var request = new InternalRaftRequest { Header = new() { ID = (ulong)number }, Put = put };
            Assert.True(_large.Running.Loop.Node.TryPropose([new Entry(0, 0, EntryType.Normal, request.ToByteArray())]));
            _large.Running.Loop.Wake();
            _cluster.Settle();
        }
    }
}
