using Quorate.Raft;
using Quorate.Simulation.Disks;

namespace Quorate.Replication.Tests.Members;

/// <summary>What becomes of the snapshots that a member receives (spec 08 §21, B-39 and B-41).</summary>
public sealed class ReceivedSnapshotTests
{
    /// <summary>What a disk does for the files of a snapshot, before it comes to the log.</summary>
    private const int BeforeLog = 4;

    private readonly VirtualCluster _cluster = new("a", "b", "c");
    private readonly VirtualMember _away;
    /// <summary>The index of the last snapshot that came.</summary>
    private ulong _received;
    private bool _stopsAtSnapshot;

    public ReceivedSnapshotTests()
    {
        _cluster.Machines.ForEach(machine => machine.Adjust = options =>
            options with { SnapshotCount = 50, SnapshotCatchUpEntries = 10 });
        _cluster.Machines.ForEach(machine => machine.Start());
        _cluster.Until(() => _cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        _away = _cluster.Machines.First(machine => !machine.Running.IsLeader);
        _away.SnapshotCame = snapshot =>
        {
            _received = snapshot.Index;
            _away.MayRun = _stopsAtSnapshot ? _ => false : _away.MayRun;
        };
    }

    [Fact]
    public void A_second_one_leaves_the_first_its_database_until_it_is_installed()
    {
        _away.MayRun = loop => loop != "applier";
        for (int time = 0; time < 2; time++)
        {
            FallBehind();
            _cluster.Until(() => _away.Sent.Exists(message => message.Type == MessageType.AppResp && !message.Reject
                && message.Index >= _received));
        }

        _away.MayRun = null;
        _cluster.Put(_cluster.Leader, "last", "one");
        _cluster.Until(() => VirtualCluster.Peek(_away, "last") == "one");
    }

    /// <summary>
    /// Entries that are lost are sent again; those whose snapshot the log does not count yet would have a gap before them.
    /// </summary>
    [Theory]
    [InlineData(CrashLoss.Tail)]
    [InlineData(CrashLoss.AnySector)]
    public void Any_part_of_what_is_written_with_one_may_be_lost(CrashLoss loss)
    {
        for (int time = 0; time < 10; time++)
        {
            // What is behind the snapshot comes before the member has looked at it, so that one write has both.
            _stopsAtSnapshot = true;
            FallBehind();
            _stopsAtSnapshot = false;
            _cluster.Put(_cluster.Leader, "long", new string('x', 2000));
            Message next = _cluster.Leader.Sent.Last(message => message.Entries.Count > 0
                && message.Entries[0].Index == _received + 1);
            _away.Running.Receive(new Message
            {
                Type = next.Type,
                To = _away.Running.Id,
                From = next.From,
                Term = next.Term,
                Index = next.Index,
                LogTerm = next.LogTerm,
                Entries = next.Entries,
                Commit = next.Commit,
            });
            _away.MayRun = loop => loop != "log-writer";
            _cluster.Settle();
            _away.Disk.CrashAfter(BeforeLog + (time % 5));
            _away.MayRun = null;
            _cluster.Settle();
            _away.Crash(loss);
            _away.Start();
            _cluster.Until(() => _away.Running.IsReady);
        }
    }

    private void FallBehind()
    {
        ulong before = _received;
        _away.IsConnected = false;

        // For 30 s after a snapshot the leader keeps what follows it.
        _cluster.RunFor(TimeSpan.FromSeconds(35));
        for (int number = 0; number < 300; number++)
        {
            _cluster.Put(_cluster.Leader, $"key{number}", "value");
        }

        _away.IsConnected = true;
        _cluster.Until(() => _received != before);
    }
}
