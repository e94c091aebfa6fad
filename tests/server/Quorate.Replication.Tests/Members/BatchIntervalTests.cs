using Quorate.Protocol;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Tests.Members;

/// <summary>A trickle of writes shares few commits of the database. Whatever relies on prompt commits still gets them.</summary>
public sealed class BatchIntervalTests
{
    private static readonly TimeSpan s_gap = TimeSpan.FromMilliseconds(50);

    private readonly VirtualCluster _cluster = new("a");
    private int _commits;

    private bool IsAllCommitted =>
        MetaKeys.Decode(_cluster[0].Running.Backend.ReadMeta(MetaKeys.ConsistentIndex)) == _cluster[0].Running.AppliedIndex;

    [Theory]
    [InlineData(0, 0, 10, 2)]
    [InlineData(100, 0, 10, 30)]
    [InlineData(1000, 0, 10, 3)]
    [InlineData(0, 4 << 20, 10, 30)]
    [InlineData(0, 0, 300_000, 30)]
    public void Three_seconds_of_writes_are_committed_as_the_flag_the_quota_and_their_size_demand(
        int milliseconds, long quota, int valueSize, int commits)
    {
        var interval = TimeSpan.FromMilliseconds(milliseconds);
        Start(options => options with { BackendBatchInterval = interval, QuotaBackendBytes = quota });

        Trickle(59, valueSize);

        Assert.Equal(commits, _commits);
    }

    [Fact]
    public void The_file_has_all_writes_soon_after_the_last()
    {
        Start(options => options);
        Trickle(10);
        Assert.False(IsAllCommitted);

        _cluster.RunFor(TimeSpan.FromMilliseconds(100));

        Assert.True(IsAllCommitted);
    }

    [Fact]
    public void A_new_role_does_not_wait_with_the_keys()
    {
        Start(options => options);
        Trickle(10);

        var request = new InternalRaftRequest { AuthRoleAdd = new AuthRoleAddRequest { Name = "reader" } };
        _cluster.Wait(_cluster[0].Running.ProposeAsync(request, TestContext.Current.CancellationToken).AsTask());

        Assert.True(IsAllCommitted);
    }

    [Fact]
    public void A_power_cut_loses_no_write_that_waits_for_its_commit()
    {
        Start(options => options);
        Trickle(30);
        Assert.Equal(1, _commits);

        _cluster[0].Crash();
        Start(options => options);

        Assert.All(Enumerable.Range(0, 30), number => Assert.Equal("v", _cluster.Get(_cluster[0], $"key{number}")));
    }

    private void Start(Func<MemberOptions, MemberOptions> adjust)
    {
        _cluster[0].Adjust = adjust;
        _cluster[0].Start();
        _cluster.Until(() => _cluster[0].Running.IsReady);
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        _cluster[0].Running.Backend.Committed += _ => _commits++;
    }

    private void Trickle(int count, int valueSize = 1)
    {
        string value = new('v', valueSize);
        for (int number = 0; number < count; number++)
        {
            Task put = _cluster.Propose(_cluster[0], $"key{number}", value, TestContext.Current.CancellationToken);
            _cluster.RunFor(s_gap);
            Assert.True(put.IsCompletedSuccessfully);
        }
    }
}
