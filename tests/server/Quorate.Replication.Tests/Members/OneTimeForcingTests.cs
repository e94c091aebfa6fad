using Quorate.Replication.Start;
using Quorate.Storage.Bolt;

namespace Quorate.Replication.Tests.Members;

/// <summary>--force-new-cluster is an order for one start, which a repair must not carry out.</summary>
public sealed class OneTimeForcingTests
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");

    private VirtualMember First => _cluster[0];

    [Fact]
    public void A_retry_within_the_process_does_not_force()
    {
        First.Stop();
        var runner = new MemberRunner(_cluster.Time);
        var ended = new TaskCompletionSource<bool>();
        int attempts = 0;

        // The first attempt stands for the recovery, after which the cluster has grown again.
        Task<RunOutcome> process = runner.RunAsync(() => runner.StartMemberAsync(
                First.Options(joins: false) with { ForceNewCluster = ++attempts > 1 }, First, null, null, First.Attach, default),
            () => attempts == 1 ? ended.Task : Task.FromResult(false), CancellationToken.None);
        _cluster.Until(() => First.Member is { IsReady: true });
        First.Running.Fail("database", new BoltException("a page is damaged"));
        _cluster.Wait(First.Running.Stopped);
        ended.SetResult(true);

        Assert.IsType<RunOutcome.Serve>(_cluster.Wait(process));
        Assert.Equal(2, attempts);
        AssertWhole();
    }

    [Fact]
    public void A_member_that_has_taken_the_database_of_a_peer_does_not_force()
    {
        _cluster.Put(First, "key", "value");
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        First.Stop();
        First.Disk.MakeUnreadable("/data/member/snap/db", 0);
        First.Disk.MakeUnreadable("/data/member/snap/db", 4096);
        First.Adjust = options => options with { ForceNewCluster = true };

        First.Start();

        Assert.Contains(First.Lines, line => line.Contains("ignoring --force-new-cluster", StringComparison.Ordinal));
        AssertWhole();
        Assert.Equal("value", _cluster.Get(First, "key"));
    }

    private void AssertWhole()
    {
        _cluster.Until(() => First.Running.IsReady);
        Assert.Equal((3, _cluster[1].Running.Lineage), (First.Running.Cluster.Voters.Length, First.Running.Lineage));
        Assert.True(First.Running.Options.Record.Forced.Exists, "the next start of the process must not force either");
    }
}
