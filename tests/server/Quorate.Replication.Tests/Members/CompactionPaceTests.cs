using Microsoft.Extensions.Time.Testing;
using Quorate.Replication.Applying;
using Quorate.Server.Replication;
using Quorate.Storage.Bolt;

namespace Quorate.Replication.Tests.Members;

/// <summary>Writes pay for the history that they make, so that compactions keep up with them.</summary>
public sealed class CompactionPaceTests
{
    private const int Keys = 600;
    private const int ValueSize = 20_000;

    private static readonly string s_value = new('v', ValueSize);

    private readonly VirtualCluster _cluster = new("a");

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
    public void An_explicit_sleep_interval_holds_whatever_is_written()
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

    /// <summary>The database has 24 MB, and each step of the scan reads 53 rows in 100 ms.</summary>
    [Theory]
    [InlineData(40_000_000, 10, 2_790_000)]
    [InlineData(60_000_000, 1, long.MaxValue)]
    public void A_slow_scan_holds_writes_back_only_once_half_of_the_quota_is_used(long quota, int steps, long allowance)
    {
        Start(options => options);
        Fill();
        Fill();
        Compact(Member.Keyspace.Revision);
        var time = new FakeTimeProvider();
        var step = TimeSpan.FromMilliseconds(100);
        var scanner = new CompactionScanner(Member.Keyspace, Member.Backend,
            Member.Options with { Time = time, QuotaBackendBytes = quota });

        scanner.NoteCommit(rows: 200, bytes: 200 * ValueSize);

        Assert.Equal((steps, TimeSpan.Zero), (Run(), scanner.DueIn));
        Assert.InRange(scanner.Allowance, allowance - 10_000, allowance);
        long held = scanner.Allowance;
        while (scanner.DueIn <= TimeSpan.Zero)
        {
            scanner.Run(stepped: () => Assert.Equal(held, scanner.Allowance));
        }

        Assert.Equal(long.MaxValue, scanner.Allowance);

        // Steps that were made between commits count as payment.
        Assert.Equal(1, Run());
        scanner.NoteCommit(rows: 5, bytes: 5 * ValueSize);
        Assert.True(scanner.DueIn > TimeSpan.Zero);

        int Run()
        {
            long began = time.GetTimestamp();
            scanner.Run(stepped: () => time.Advance(step));
            return (int)(time.GetElapsedTime(began) / step);
        }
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
        Assert.True(puts.IsCompletedSuccessfully);
        int turns = 0;
        Member.Step(loop => loop == "committer" && turns++ == 0);
        _cluster.Settle();
    }
}
