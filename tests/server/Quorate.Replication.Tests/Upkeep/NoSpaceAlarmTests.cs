using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;

namespace Quorate.Replication.Tests.Upkeep;

/// <summary>What members do at their quota and on a full disk, and how they recover.</summary>
public sealed class NoSpaceAlarmTests
{
    private const int Quota = 2_000_000;
    private const int SmallDisk = 48 << 20;

    private static readonly string s_value = new('v', 200_000);
    private static readonly TimeSpan s_long = TimeSpan.FromSeconds(20);

    private VirtualCluster _cluster = new("a");

    private VirtualMember First => _cluster[0];

    private ConcernKind[] Concerns => [.. First.Running.Verdict.Concerns.Select(concern => concern.Kind)];

    [Theory]
    [InlineData(Quota, long.MaxValue, false)]
    [InlineData(Quota, long.MaxValue, true)]
    [InlineData(0, SmallDisk, false)]
    [InlineData(0, SmallDisk, true)]
    public void A_member_disarms_its_own_alarm_after_a_compaction_has_freed_space(int quota, long disk, bool crashes)
    {
        First.Disk.Capacity = disk;
        Start(quota);
        Fill();
        if (crashes)
        {
            First.Crash();
            Start(quota);
        }

        _cluster.RunFor(s_long);
        Assert.Single(First.Running.Alarms);
        Assert.Equal(s_value, _cluster.Get(First, "key"));

        Compact();
        _cluster.Until(() => First.Running.Alarms.Count == 0);
        Assert.InRange(First.Running.Backend.SizeInUse, s_value.Length, 3 * s_value.Length);
        Write(3);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_alarm_that_an_operator_raised_stays_even_after_a_restart(bool wasRaisedByMember)
    {
        Start(Quota);
        if (wasRaisedByMember)
        {
            Fill();
        }

        var alarm = new AlarmRequest { MemberID = First.Running.Id, Alarm = AlarmType.Nospace };
        alarm.Action = AlarmRequest.Types.AlarmAction.Activate;
        Propose(new() { Alarm = alarm });
        First.Crash();
        Start(100 * Quota);
        _cluster.RunFor(s_long);
        Assert.Single(First.Running.Alarms);
    }

    [Fact]
    public void One_full_disk_of_three_does_not_stop_the_writes_of_the_cluster()
    {
        _cluster = new("a", "b", "c");
        First.Disk.Capacity = SmallDisk;
        Start();
        for (int count = 0; !First.Running.Options.Disk!.IsFull; count++)
        {
            Assert.InRange(count, 0, 300);
            Write(1);
        }

        _cluster.RunFor(s_long);
        Assert.Equal([ConcernKind.DiskLow], Concerns);

        // With a second one, the quorum is at stake.
        _cluster[1].Disk.Capacity = _cluster[1].Disk.Used + SmallDisk;
        _cluster.Until(() => First.Running.Alarms.Count == 1);
        _cluster[1].Disk.Capacity = long.MaxValue;
        _cluster.Until(() => First.Running.Alarms.Count == 0);
    }

    [Fact]
    public void Peers_that_do_not_respond_do_not_delay_the_alarm()
    {
        _cluster = new("a", "b", "c");
        First.Disk.Capacity = SmallDisk;
        Start();
        _cluster.Machines.ForEach(machine => machine.QueryTime = TimeSpan.FromHours(1));

        Fill();

        Assert.Equal(s_value, _cluster.Get(First, "key"));
    }

    [Fact]
    public void A_log_in_a_directory_of_its_own_keeps_its_preallocation()
    {
        First.Disk.ReportedFree = 0;
        First.Adjust = options => options with { WalDirectory = "/log" };
        First.Start();

        string path = First.Disk.AllFiles().Single(each => each.EndsWith(".wal", StringComparison.Ordinal));
        using IFile segment = First.Disk.Mount().Open(path, OpenMode.Read);
        Assert.Equal(64_000_000, segment.Length);
    }

    [Fact]
    public void A_disk_that_falsely_reports_no_free_space_raises_no_alarm()
    {
        First.Disk.ReportedFree = 0;
        Start();
        Write(60);
        _cluster.RunFor(s_long);
        Assert.Equal([ConcernKind.DiskLow], Concerns);
        Assert.InRange(First.Disk.AllFiles().Count(path => path.EndsWith(".wal", StringComparison.Ordinal)), 1, 2);

        const string Reserve = $"/data/member/snap/{DiskSpaceReserve.ReserveName}";
        Assert.Contains(Reserve, First.Disk.AllFiles());
        First.Disk.ReportedFree = null;
        _cluster.Until(() => !First.Disk.AllFiles().Contains(Reserve));
    }

    [Fact]
    public void A_member_starts_reads_deletes_and_compacts_on_a_disk_that_was_filled_while_it_was_down()
    {
        Start();
        Write(5);
        First.Stop();
        Start();
        Assert.Contains(First.Lines, line => line.Contains("loaded the stored key index", StringComparison.Ordinal));
        _cluster.Put(First, "last", s_value);
        long size = First.Running.Backend.Size;
        First.Crash(CrashLoss.None);

        // A real disk has not allocated the end of the database. The last write to the log was interrupted.
        string log = First.Disk.AllFiles().Single(path => path.EndsWith(".wal", StringComparison.Ordinal));
        using (IFile database = First.Disk.Mount().Open("/data/member/snap/db", OpenMode.ReadWrite))
        using (IFile segment = First.Disk.Mount().Open(log, OpenMode.ReadWrite))
        {
            database.SetLength(size);
            segment.Write((First.Disk.EndOfDataOf(log) + 7) / 8 * 8, BitConverter.GetBytes(4096L));
        }

        First.Disk.Capacity = First.Disk.Used;
        Start();
        Assert.Equal(s_value, _cluster.Get(First, "last"));
        Propose(new() { DeleteRange = new() { Key = ByteString.CopyFromUtf8("last") } });
        Compact();
        Write(3);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_member_advises_a_compaction_only_if_history_fills_its_quota(bool overwrites)
    {
        Start(Quota);
        for (int count = 0; count < 6; count++)
        {
            _cluster.Put(First, overwrites ? "key" : $"key{count}", s_value);
        }

        _cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal(overwrites ? [ConcernKind.NotCompacted] : [], Concerns);
        Compact();
        Assert.Empty(Concerns);
    }

    private void Start(int quota = 0)
    {
        foreach (VirtualMember machine in _cluster.Machines)
        {
            machine.Adjust = options => options with { QuotaBackendBytes = quota, StoredIndexBytes = 1 };
            machine.Start();
        }

        _cluster.Until(() => _cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
    }

    private void Write(int count)
    {
        for (; count > 0; count--)
        {
            _cluster.Put(First, "key", s_value);
            _cluster.RunFor(TimeSpan.FromMilliseconds(100));
        }
    }

    private void Fill()
    {
        Assert.Equal(EtcdErrorKind.NoSpace, Assert.Throws<EtcdException>(() => Write(300)).Kind);
        _cluster.Until(() => First.Running.Alarms.Count == 1);
        _cluster.RunFor(TimeSpan.FromSeconds(1));
    }

    private void Compact() => Propose(new() { Compaction = new() { Revision = First.Running.Keyspace.Revision } });

    private void Propose(InternalRaftRequest request) =>
        _cluster.Wait(First.Running.ProposeAsync(request, CancellationToken.None).AsTask());
}
