using Quorate.Protocol;
using Quorate.Raft;

namespace Quorate.Replication.Tests.Members;

/// <summary>A peer that takes nothing decides neither how much memory a leader needs, nor for how long.</summary>
public sealed class SlowPeerTests
{
    private const int MaxBytes = 400_000;

    private static readonly string s_value = new('v', 10_000);

    private readonly VirtualCluster _cluster = new("a", "b", "c");

    public SlowPeerTests()
    {
        foreach (VirtualMember machine in _cluster.Machines)
        {
            machine.Adjust = options => options with { MaxEntryBytes = MaxBytes };
            machine.Start();
        }

        _cluster.Until(() => _cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
    }

    private RaftLog Log => _cluster.Leader.Running.Loop.Node.LogEntries;

    [Fact]
    public void The_log_is_compacted_while_a_snapshot_is_not_answered()
    {
        VirtualMember slow = _cluster.Machines.First(machine => machine != _cluster.Leader);
        slow.IsConnected = false;
        Write(100);
        int sent = 0;
        _cluster.LosesSnapshot = _ => ++sent > 0;
        slow.IsConnected = true;
        _cluster.Until(() => sent > 0);
        for (int count = 0; count < 20; count++)
        {
            Write(10);
            Assert.InRange(Log.Bytes, 0, MaxBytes + 200_000);
        }

        // It is not sent the whole database again and again either.
        Assert.Equal(1, sent);
        _cluster.LosesSnapshot = null;
        _cluster.Leader.Running.ReportSnapshot(slow.Running.Id, failed: true);
        _cluster.Until(() => VirtualCluster.Peek(slow, "last") == "1");
    }

    [Fact]
    public void After_failures_a_snapshot_is_tried_less_and_less_often()
    {
        VirtualMember slow = _cluster.Machines.First(machine => machine != _cluster.Leader);
        slow.IsConnected = false;
        Write(100);
        int sent = 0;
        _cluster.LosesSnapshot = message =>
        {
            sent++;
            _cluster.Leader.Running.ReportSnapshot(message.To, failed: true);
            return true;
        };
        slow.IsConnected = true;
        _cluster.RunFor(TimeSpan.FromMinutes(1));
        Assert.InRange(sent, 5, 9);
    }

    [Fact]
    public void What_cannot_be_committed_is_refused_beyond_a_limit()
    {
        VirtualMember leader = _cluster.Leader;
        foreach (VirtualMember machine in _cluster.Machines.Where(machine => machine != leader))
        {
            machine.MayRun = loop => loop != "log-writer";
        }

        var waiting = new List<Task<object>>();
        EtcdException? refusal = null;
        while (refusal is null)
        {
            try
            {
                waiting.Add(_cluster.Propose(leader, "key", s_value));
                _cluster.Settle();
            }
            catch (EtcdException error)
            {
                refusal = error;
            }
        }

        Assert.Equal(EtcdErrors.TooManyRequests.Message, refusal.Message);
        Assert.InRange(waiting.Count, MaxBytes / 2 / 11_000, MaxBytes / 2 / 10_000 + 1);
        foreach (VirtualMember machine in _cluster.Machines)
        {
            machine.MayRun = null;
        }

        _cluster.Wait(Task.WhenAll(waiting));
        _cluster.Put(leader, "key", "value");
    }

    private void Write(int count)
    {
        for (int number = 0; number < count; number++)
        {
            _cluster.Put(_cluster.Leader, "key", s_value);
        }

        _cluster.Put(_cluster.Leader, "last", "1");
    }
}
