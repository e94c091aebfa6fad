using Quorate.Raft.Messages;
using Quorate.Simulation.Disks;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// Tests how a follower stores and installs Raft snapshots from the leader. etcd has had bugs in both steps (spec 08 §21, B-39
/// and B-41).
/// </summary>
public sealed class ReceivedSnapshotTests
{
    /// <summary>
    /// The number of disk operations that a follower needs to store a snapshot's files, before it writes the WAL.
    /// </summary>
    private const int OperationsBeforeLog = 4;

    private readonly VirtualCluster _cluster = new("a", "b", "c");
    private readonly VirtualMember _lagging;
    /// <summary>The Raft index of the last snapshot that the lagging follower received.</summary>
    private ulong _received;
    private bool _stopsAtSnapshot;

    public ReceivedSnapshotTests()
    {
        _cluster.Machines.ForEach(machine => machine.Adjust = options =>
            options with { SnapshotCount = 50, SnapshotCatchUpEntries = 10 });
        _cluster.Machines.ForEach(machine => machine.Start());
        _cluster.Until(() => _cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        _lagging = _cluster.Machines.First(machine => !machine.Running.IsLeader);
        _lagging.SnapshotReceived = snapshot =>
        {
            _received = snapshot.Index;
            _lagging.MayRun = _stopsAtSnapshot ? _ => false : _lagging.MayRun;
        };
    }

    /// <summary>Receiving the second snapshot must not delete the database file of the first snapshot.</summary>
    [Fact]
    public void A_received_snapshot_can_still_be_installed_after_a_second_snapshot_arrives()
    {
        _lagging.MayRun = loop => loop != "applier";
        for (int time = 0; time < 2; time++)
        {
            FallBehind();
            _cluster.Until(() => _lagging.Sent.Exists(message => message.Type == MessageType.AppResp && !message.Reject
                && message.Index >= _received));
        }

        _lagging.MayRun = null;
        _cluster.Put(_cluster.Leader, "last", "one");
        _cluster.Until(() => VirtualCluster.Peek(_lagging, "last") == "one");
    }

    /// <summary>
    /// A follower writes a snapshot record and the following entries to its WAL in one write. Losing the entries in a crash is
    /// harmless, because the leader sends them again. Losing only the snapshot record would leave a gap in the Raft log.
    /// </summary>
    [Theory]
    [InlineData(CrashLoss.Tail)]
    [InlineData(CrashLoss.AnySector)]
    internal void A_member_that_crashes_while_writing_a_snapshot_record_and_entries_to_its_WAL_can_restart(CrashLoss loss)
    {
        for (int time = 0; time < 10; time++)
        {
            // Deliver the next entries before the member handles the snapshot, so that snapshot and entries share one WAL write.
            _stopsAtSnapshot = true;
            FallBehind();
            _stopsAtSnapshot = false;
            _cluster.Put(_cluster.Leader, "long", new string('x', 2000));
            Message next = _cluster.Leader.Sent.Last(message => message.Entries.Count > 0
                && message.Entries[0].Index == _received + 1);
            _lagging.Running.Receive(new Message
            {
                Type = next.Type,
                To = _lagging.Running.Id,
                From = next.From,
                Term = next.Term,
                Index = next.Index,
                LogTerm = next.LogTerm,
                Entries = next.Entries,
                Commit = next.Commit,
            });
            _lagging.MayRun = loop => loop != "log-writer";
            _cluster.Settle();
            _lagging.Disk.CrashAfter(OperationsBeforeLog + (time % 5));
            _lagging.MayRun = null;
            _cluster.Settle();
            _lagging.Crash(loss);
            _lagging.Start();
            _cluster.Until(() => _lagging.Running.IsReady);
        }
    }

    /// <summary>On Windows, the database is replaced in two renames, and between them there is no database file.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_member_finishes_installing_a_received_snapshot_after_a_crash_while_replacing_its_database_file(
        bool isLikeWindows)
    {
        _lagging.Stop();
        _lagging.Disk = _lagging.Disk.Copy(1);
        _lagging.Disk.IsLikeWindows = isLikeWindows;
        _lagging.Start();
        _lagging.MayRun = loop => loop != "applier";
        FallBehind();
        _cluster.Settle();

        var crashes = new List<SimulatedDisk>();
        _lagging.Disk.Operating = _ => crashes.Add(_lagging.Disk.Copy(crashes.Count));
        _lagging.MayRun = null;
        _cluster.Until(() => VirtualCluster.Peek(_lagging, "key299") == "value");
        _lagging.Disk.Operating = null;
        Assert.Equal(isLikeWindows, crashes.Exists(disk => !disk.AllFiles().Contains("/data/member/snap/db")));

        _lagging.IsConnected = false;
        foreach (SimulatedDisk disk in crashes)
        {
            _lagging.Crash();
            _lagging.Disk = disk;
            disk.Crash(CrashLoss.None);
            _lagging.Start();
            Assert.Equal("value", VirtualCluster.Peek(_lagging, "key200"));
            Assert.DoesNotContain(disk.AllFiles(), path => path.Contains("/db.", StringComparison.Ordinal));
        }
    }

    private void FallBehind()
    {
        ulong before = _received;
        _lagging.IsConnected = false;

        // After sending a snapshot, the leader keeps the entries that follow it for 30 s. Wait longer, so that the leader
        // compacts those entries and the follower needs a new snapshot.
        _cluster.RunFor(TimeSpan.FromSeconds(35));
        for (int number = 0; number < 300; number++)
        {
            _cluster.Put(_cluster.Leader, $"key{number}", "value");
        }

        _lagging.IsConnected = true;
        _cluster.Until(() => _received != before);
    }
}
