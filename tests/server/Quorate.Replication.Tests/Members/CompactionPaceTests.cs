using Microsoft.Extensions.Time.Testing;
using Quorate.Replication.Applying;
using Quorate.Replication.Running;
using Quorate.Storage.Bolt;

namespace Quorate.Replication.Tests.Members;

/// <summary>Writes pay for the history that they make, so that compactions keep up with them.</summary>
public sealed class CompactionPaceTests
{
    private const int Keys = 600;
    private const int ValueSize = 20_000;

    private static readonly string s_value = new('v', ValueSize);

    private readonly VirtualCluster _cluster = new("a");
    private readonly FakeTimeProvider _time = new();

    private Member Member => _cluster[0].Running;

    /// <summary>Each round rewrites all keys, and then compacts to the end of the round before, as Kubernetes does.</summary>
    [Theory]
    [InlineData(-1)]
    [InlineData(50)]
    public void Compactions_keep_up_with_large_writes_although_the_committer_is_never_idle(int sleepMilliseconds)
    {
        Start(options => options with { CompactionSleepInterval = TimeSpan.FromMilliseconds(sleepMilliseconds) });
        Fill();
        long peak = 0, mark = Member.Keyspace.Revision;
        for (int round = 0; round < 6; round++)
        {
            for (int first = 0; first < Keys; first += 100)
            {
                PutDuringCommit(first, count: 100);
            }

            peak = Math.Max(peak, Member.Backend.QuotaSize);
            Compact(mark);
            mark = Member.Keyspace.Revision;
        }

        Assert.InRange(peak / (double)(Keys * ValueSize), 2.9, 3.2);
    }

    [Fact]
    public void An_explicit_sleep_interval_holds_while_the_room_is_ample()
    {
        Start(options => options with { CompactionBatchLimit = 10, CompactionSleepInterval = TimeSpan.FromSeconds(1) });
        Fill();
        Fill();
        Compact(Member.Keyspace.Revision);

        for (int commit = 0; commit < 15; commit++)
        {
            PutDuringCommit(0, count: 50);
        }

        Assert.Equal(20, Member.Keyspace.CompactedRows);
    }

    /// <summary>There is room for 16 MB, and 10 MB are written during what would be the scan's first pause.</summary>
    [Fact]
    public void Writes_do_not_wait_for_an_explicit_sleep_interval()
    {
        Start(options => options with
        {
            QuotaBackendBytes = 28_000_000,
            CompactionBatchLimit = 10,
            CompactionSleepInterval = TimeSpan.FromMinutes(1),
        });
        Fill();
        Compact(Member.Keyspace.Revision);
        _cluster[0].MayRun = null;

        for (int round = 0; round < 10; round++)
        {
            Task puts = Task.WhenAll(Enumerable.Range(0, 50).Select(key => _cluster.Propose(_cluster[0], $"{key}", s_value)));
            _cluster.RunFor(TimeSpan.FromMilliseconds(500));
            Assert.True(puts.IsCompletedSuccessfully);
        }
    }

    /// <summary>Nine tenths of the keys never change, and each scan must pass them first. The data needs 14.4 MB.</summary>
    [Theory]
    [InlineData(17_000_000)]
    [InlineData(2_000_000_000)]
    public void Compactions_keep_up_although_most_objects_are_old(long quota)
    {
        Start(options => options with { QuotaBackendBytes = quota });
        Fill();
        long mark = Member.Keyspace.Revision;
        for (int round = 0; round < 30; round++)
        {
            PutDuringCommit(0, count: Keys / 20);
            PutDuringCommit(Keys / 20, count: Keys / 20);
            Assert.InRange(Member.Backend.QuotaSize, 0, 16_000_000);
            Compact(mark);
            mark = Member.Keyspace.Revision;
        }
    }

    /// <summary>
    /// The database has 24 MB, a commit adds 4 MB, and each step of the scan reads about 1 MB in 100 ms. With ample room, the
    /// scan yields. With less, it stops pausing, and then it also delays the next commit.
    /// </summary>
    [Theory]
    [InlineData(2_000_000_000, 1, false)]
    [InlineData(100_000_000, 1, true)]
    [InlineData(32_000_000, 10, true)]
    public void A_slow_scan_takes_only_as_much_of_the_disk_as_the_room_in_the_quota_demands(long quota, int steps, bool hurries)
    {
        CompactionScanner scanner = BeginScan(quota);
        Put(count: 200);

        scanner.NoteCommit(200 * ValueSize);

        Assert.Equal((steps, hurries), (SlowRun(scanner), scanner.DueIn <= TimeSpan.Zero));
    }

    [Fact]
    public void A_disk_that_fills_before_the_quota_holds_writes_back_too()
    {
        CompactionScanner scanner = BeginScan(quota: 2_000_000_000);
        _cluster[0].Disk.Capacity = _cluster[0].Disk.Used + 300_000_000;
        Member.Options.Disk!.Update(Member.Backend.Size, freePages: 0);

        Assert.InRange(Member.Options.Disk.Spare, 1, 500_000_000);
        Assert.Equal(Member.Options.Disk.Spare / 4.0, scanner.UpdateBrake()!.Value.Allowance, tolerance: 1000);
    }

    [Fact]
    public void Steps_between_commits_count_as_payment()
    {
        CompactionScanner scanner = BeginScan(quota: 2_000_000_000);
        Assert.Equal(1, SlowRun(scanner));

        scanner.NoteCommit(2 * ValueSize);

        Assert.True(scanner.DueIn > TimeSpan.Zero);
    }

    [Theory]
    [InlineData(2_000_000_000, 35_000_000, 38_000_000)]
    [InlineData(60_000_000, 11_000_000, 13_000_000)]
    public void The_length_of_a_scan_is_sampled_only_if_the_room_is_short(long quota, long least, long most)
    {
        CompactionScanner scanner = BeginScan(quota, laterRounds: 2);
        Put(count: 50);

        SlowRun(scanner);

        Mvcc.CompactionProgress progress = Member.Keyspace.RunningCompaction!.Progress;
        Assert.InRange(progress.Read + progress.Unread, least, most);
    }

    /// <summary>
    /// The scan reads 12 of 48 MB. Meanwhile 4.8 MB are written, and there is room for 8. A scan of all would allow half of that.
    /// </summary>
    [Fact]
    public void History_after_the_compacted_revision_delays_no_write()
    {
        Start(options => options with { QuotaBackendBytes = 57_500_000 });
        Fill();
        long mark = Member.Keyspace.Revision;
        Fill();
        Fill();
        Fill();
        Compact(mark);

        for (int step = 0; step < 12; step++)
        {
            Put(count: 20);
            ScanOneStep();
            _cluster.RunFor(TimeSpan.FromMilliseconds(1));
        }

        Assert.False(Member.Keyspace.CanScanCompacted);
    }

    /// <summary>
    /// The data needs 12.7 of 14 MB. The client would write 1.5 MB while the scan reads one, and has one put in flight, which
    /// would bypass the window.
    /// </summary>
    [Fact]
    public void A_nearly_full_quota_slows_a_single_writer_down_and_raises_no_alarm()
    {
        Start(options => options with { QuotaBackendBytes = 14_000_000 });
        Fill();
        _cluster[0].MayRun = loop => loop != "committer";
        long mark = Member.Keyspace.Revision, most = 0;
        (Task put, int puts) = (Task.CompletedTask, 0);
        for (int step = 0; step < 100; step++)
        {
            for (int offered = 0; offered < 75 && put.IsCompleted; offered++)
            {
                Assert.True(put.IsCompletedSuccessfully);
                if (++puts % 10 == 0)
                {
                    Compact(mark);
                    mark = Member.Keyspace.Revision;
                }

                put = _cluster.Propose(_cluster[0], $"{puts % 10}", s_value);
                _cluster.Settle();
            }

            ScanOneStep();
            _cluster.RunFor(TimeSpan.FromMilliseconds(5));
            Member.Backend.Commit();
            most = Math.Max(most, Member.Backend.QuotaSize);
        }

        Assert.InRange(most, 13_000_000, 14_000_000 - (2 * ValueSize));
        Assert.InRange(puts, 100, 1000);
    }

    /// <summary>The larger writes fill a batch, and the others make it due by its age.</summary>
    [Theory]
    [InlineData(50)]
    [InlineData(250)]
    public void A_snapshot_is_taken_although_the_next_batch_is_always_due(int putsPerCommit)
    {
        Start(options => options);
        PutDuringCommit(0, putsPerCommit);
        _cluster[0].MayRun = loop => loop != "committer";
        Task puts = Task.WhenAll(Enumerable.Range(0, putsPerCommit).Select(key => _cluster.Propose(_cluster[0], "k", s_value)));
        _cluster.RunFor(TimeSpan.FromMilliseconds(100));

        Task<BoltReadTransaction> snapshot = Member.SnapshotAsync(CancellationToken.None);
        for (int commit = 0; commit < 3; commit++)
        {
            PutDuringCommit(0, putsPerCommit);
        }

        Assert.True(puts.IsCompletedSuccessfully && snapshot.IsCompletedSuccessfully);
        _cluster.Wait(snapshot).Dispose();
    }

    [Fact]
    public void Snapshots_that_fall_due_during_a_commit_are_saved_as_one()
    {
        Start(options => options with { SnapshotCount = 2 });
        _cluster.RunFor(TimeSpan.FromSeconds(3));
        _cluster[0].Lines.Clear();
        _cluster[0].MayRun = loop => loop != "committer";
        for (int put = 0; put < 30; put++)
        {
            _cluster.Put(_cluster[0], "key", "value");
        }

        _cluster[0].MayRun = null;
        _cluster.Settle();

        Assert.Single(_cluster[0].Lines, line => line.Contains("saved snapshot to disk", StringComparison.Ordinal));
    }

    [Fact]
    public void An_applier_that_always_has_entries_left_removes_rows_too()
    {
        Start(options => options);
        Fill();
        Fill();
        VirtualMember machine = _cluster[0];
        Compact(Member.Keyspace.Revision);
        machine.MayRun = loop => loop != "applier";
        for (int put = 0; put < 20; put++)
        {
            _ = _cluster.Propose(machine, "small", "v");
            _cluster.RunFor(TimeSpan.FromMilliseconds(10));
        }

        long removedBeforeLastEntry = 0;
        Member.Keyspace.Changed += (_, _) => removedBeforeLastEntry = Member.Keyspace.CompactedRows;
        machine.MayRun = null;
        _cluster.Settle();

        Assert.InRange(removedBeforeLastEntry, 1, Keys);
    }

    /// <param name="laterRounds">How often all keys were rewritten after the compacted revision; 0 for once before it.</param>
    private CompactionScanner BeginScan(long quota, int laterRounds = 0)
    {
        Start(options => options);
        Fill();
        for (int round = 0; round < Math.Max(laterRounds, 1); round++)
        {
            Fill();
        }

        Compact(Member.Keyspace.Revision - (laterRounds * Keys));
        var scanner = new CompactionScanner(Member.Keyspace, Member.Backend,
            Member.Options with { Time = _time, QuotaBackendBytes = quota });
        Assert.NotNull(scanner.UpdateBrake());
        return scanner;
    }

    /// <summary>Takes the place of a committer on a slow disk, for a scan that the writes press.</summary>
    private void ScanOneStep()
    {
        Member.Keyspace.ScanCompactedRows(1000, estimates: true);
        Member.Applier.Wake();
    }

    /// <summary>Asserts that none of the puts has to wait.</summary>
    private void Put(int count)
    {
        Task puts = Task.WhenAll(Enumerable.Range(0, count).Select(key => _cluster.Propose(_cluster[0], $"{key}", s_value)));
        _cluster.Settle();
        Assert.True(puts.IsCompletedSuccessfully);
    }

    /// <summary>Lets each step take 100 ms, and returns their number.</summary>
    private int SlowRun(CompactionScanner scanner)
    {
        int steps = 0;
        scanner.Run(stepped: () =>
        {
            steps++;
            _time.Advance(TimeSpan.FromMilliseconds(100));
        });
        return steps;
    }

    private void Start(Func<MemberOptions, MemberOptions> adjust)
    {
        _cluster[0].Adjust = adjust;
        _cluster[0].Start();
        _cluster.Until(() => Member.IsLeader);
    }

    private void Fill()
    {
        _cluster[0].MayRun = null;
        _cluster.Wait(Task.WhenAll(Enumerable.Range(0, Keys).Select(key => _cluster.Propose(_cluster[0], $"{key}", s_value))));
        _cluster.RunFor(TimeSpan.FromSeconds(1));
    }

    /// <summary>Also pauses the committer.</summary>
    private void Compact(long revision)
    {
        _cluster[0].MayRun = loop => loop != "committer";
        _cluster.Wait(Member.ProposeAsync(new() { Compaction = new() { Revision = revision } }, default).AsTask());
    }

    /// <summary>Lets a commit take 100 ms, after which the committer has one turn.</summary>
    private void PutDuringCommit(int first, int count)
    {
        _cluster[0].MayRun = loop => loop != "committer";
        Task puts = Task.WhenAll(Enumerable.Range(first, count).Select(key => _cluster.Propose(_cluster[0], $"{key}", s_value)));
        _cluster.RunFor(TimeSpan.FromMilliseconds(100));
        int turns = 0;
        Member.Step(loop => loop == "committer" && turns++ == 0);
        _cluster.Settle();
        Assert.True(puts.IsCompletedSuccessfully);
    }
}
