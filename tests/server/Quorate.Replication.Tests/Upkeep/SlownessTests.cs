using Quorate.Raft.Messages;

namespace Quorate.Replication.Tests.Upkeep;

/// <summary>The verdict of every member names a slow disk or link, and nothing that only looks like one.</summary>
public sealed class SlownessTests
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");

    public SlownessTests() => Run(1);

    private VirtualMember[] Followers => [.. _cluster.Machines.Where(machine => machine != _cluster.Leader)];

    [Theory]
    [InlineData(true, 400, 3)]
    [InlineData(false, 400, 3)]
    [InlineData(false, 150, 7)]
    public void A_slow_disk_is_named_until_a_minute_after_the_last_write(bool ofLeader, int milliseconds, int writes)
    {
        VirtualMember slow = ofLeader ? _cluster.Leader : Followers[0];
        Write(slow, writes, () => _cluster.RunFor(TimeSpan.FromMilliseconds(milliseconds)));
        string expected = $"slow_disk {slow.Name}: The disk of {slow.Name} is slow: recent WAL syncs took {milliseconds} ms";
        AssertAfter(3, expected);
        AssertAfter(50, expected);
        AssertAfter(10);
    }

    [Fact]
    public void The_disks_of_both_followers_are_named_until_shortly_after_they_recover()
    {
        Array.ForEach(Followers, slow => Write(slow, 3, () => Run(0.4)));
        Write(_cluster.Leader, 3, () => { });
        AssertAfter(3, [.. Followers.Select(slow =>
            $"slow_disk {slow.Name}: The disk of {slow.Name} is slow: recent WAL syncs took 400 ms")]);
        AssertAfter(10);
    }

    [Fact]
    public void A_sync_that_hangs_is_a_stall_and_leaves_no_advice_behind()
    {
        VirtualMember slow = Followers[0];
        string[] shown = [];
        Write(slow, 1, () =>
        {
            Run(5.5);
            shown = ConcernsOf(slow);
        });
        Assert.Contains($"member_stalled {slow.Name}: {slow.Name} is stalled: log-writer has made no progress for 5s", shown);
        AssertAfter(3);
    }

    [Theory]
    [InlineData(900, 0.1, true)]
    [InlineData(900, 7, true)]
    [InlineData(900, 9, false)]
    [InlineData(3000, 20, true)]
    [InlineData(3000, 30, false)]
    public void A_stuttering_disk_is_named_if_it_is_slow_for_a_tenth_of_the_time(int milliseconds, double pause, bool isSlow)
    {
        VirtualMember slow = Followers[0];
        string expected = $"slow_disk {slow.Name}: The disk of {slow.Name} is slow: recent WAL syncs took {milliseconds} ms";
        for (int stutter = 1; stutter <= 5; stutter++)
        {
            Write(slow, 1, () => _cluster.RunFor(TimeSpan.FromMilliseconds(milliseconds)));
            Write(slow, 24, () => { });
            Run(pause);
            Assert.Equal(isSlow && stutter >= 3 ? [expected] : [], ConcernsOf(slow));
        }

        Assert.Equal(isSlow ? 1 : 0, slow.Lines.Count(line => line.Contains("slow_disk", StringComparison.Ordinal)));
        AssertAfter(30);
    }

    [Fact]
    public void Large_writes_are_no_slow_disk()
    {
        Write(Followers[0], 8, () => Run(0.14), size: 1_000_000);
        AssertAfter(3);
    }

    [Fact]
    public void A_lack_of_CPU_is_no_slow_disk()
    {
        Write(Followers[0], 5, () => _cluster.Time.Advance(TimeSpan.FromSeconds(0.4)));
        AssertAfter(3);
    }

    [Fact]
    public void Many_short_pauses_of_the_process_are_no_hanging_sync()
    {
        VirtualMember starved = Followers[0];
        Write(starved, 1, () =>
        {
            for (int pause = 0; pause < 20; pause++)
            {
                _cluster.Time.Advance(TimeSpan.FromSeconds(0.4));
                _cluster.Settle();
                Assert.Empty(starved.Running.Stalls);
            }
        });
        Assert.DoesNotContain(starved.Lines, line => line.Contains("slow_disk", StringComparison.Ordinal));
    }

    [Fact]
    public void A_defragmentation_is_no_slow_disk()
    {
        Task defragmentation = Followers[0].Running.DefragmentAsync(CancellationToken.None);
        Write(Followers[0], 5, () => Run(0.4));
        _cluster.Wait(defragmentation);
        AssertAfter(3);
    }

    [Fact]
    public void A_start_is_no_slow_disk()
    {
        VirtualMember starting = Followers[0];
        starting.Stop();
        _cluster.Loses = message => message.Type == MessageType.Prop;
        starting.Start();
        Run(0.5);
        Write(starting, 5, () => Run(0.4));
        Run(0.5);
        Assert.Empty(ConcernsOf(starting));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Each_slow_link_is_named_once_until_it_recovers(bool leadsToGo)
    {
        _cluster[1].ImitatesGo = leadsToGo;
        _cluster[1].LinkDelay = TimeSpan.FromMilliseconds(300);
        AssertAfter(9, "slow_link b: The link from a to b is slow: a round trip takes 300 ms",
            "slow_link b: The link from c to b is slow: a round trip takes 300 ms");
        _cluster[1].LinkDelay = TimeSpan.Zero;
        AssertAfter(4);
    }

    [Fact]
    public void A_short_delay_is_no_slow_link()
    {
        _cluster[1].LinkDelay = TimeSpan.FromMilliseconds(300);
        AssertAfter(3.5);
    }

    [Fact]
    public void A_distance_that_the_heartbeat_interval_allows_for_is_no_slow_link()
    {
        foreach (VirtualMember machine in _cluster.Machines)
        {
            machine.Stop();
            machine.Adjust = options => options with { HeartbeatInterval = TimeSpan.FromMilliseconds(200) };
            machine.Start();
            _cluster.Until(() => machine.Running.IsReady);
        }

        _cluster[1].LinkDelay = TimeSpan.FromMilliseconds(300);
        AssertAfter(15);
    }

    [Fact]
    public void A_lack_of_CPU_is_no_slow_link()
    {
        _cluster[1].LinkDelay = TimeSpan.FromMilliseconds(1);
        for (int turn = 0; turn < 40; turn++)
        {
            _cluster.Time.Advance(TimeSpan.FromMilliseconds(400));
            AssertAfter(0);
        }
    }

    private void Run(double seconds) => _cluster.RunFor(TimeSpan.FromSeconds(seconds));

    /// <summary>Puts keys one by one, and runs an action inside each of a machine's WAL syncs. Its committer waits.</summary>
    private void Write(VirtualMember machine, int count, Action duringSync, int size = 1)
    {
        machine.MayRun = loop => loop is not ("log-writer" or "committer");
        for (int write = 0; write < count; write++)
        {
            _ = _cluster.Propose(_cluster.Leader, "k", new string('v', size));
            _cluster.Settle();
            machine.Disk.Operating = _ =>
            {
                machine.Disk.Operating = null;
                duringSync();
            };
            machine.Running.Step(loop => loop == "log-writer");
            Assert.Null(machine.Disk.Operating);
            _cluster.Settle();
        }

        machine.MayRun = null;
    }

    private string[] ConcernsOf(VirtualMember machine) => [.. machine.Running.Verdict.Concerns
        .Select(each => $"{each.KindName} {_cluster.Find(each.MemberId)?.Name}: {each.Text.Split(". ")[0]}").Order()];

    private void AssertAfter(double seconds, params string[] expected)
    {
        Run(seconds);
        foreach (VirtualMember machine in _cluster.Machines)
        {
            Assert.Equal(expected, ConcernsOf(machine));
            ClusterVerdict verdict = machine.Running.Verdict;
            Assert.Equal((1, false), (verdict.FailureTolerance, verdict.Concerns.Any(each => each.IsFault)));
        }
    }
}
