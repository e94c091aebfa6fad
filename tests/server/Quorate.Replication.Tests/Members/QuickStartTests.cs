using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// A member saves its in-memory key index to a file, so that a restart need not rebuild the index. These tests check that the
/// member can use the file after a crash, even if the timer that saves the file periodically has not fired yet.
/// </summary>
public sealed class QuickStartTests
{
    private const int StoredIndexBytes = 100_000;

    private readonly VirtualCluster _cluster = new("a");
    private readonly VirtualMember _machine;

    public QuickStartTests()
    {
        _machine = _cluster[0];
        _machine.Adjust = options => options with { StoredIndexBytes = StoredIndexBytes };
        _machine.Start();
        _cluster.Until(() => _machine.Running.IsReady);
        Write("first", 5 * StoredIndexBytes);
        _cluster.RunFor(TimeSpan.FromSeconds(5));
    }

    [Fact]
    public void A_restarted_member_loads_its_saved_MVCC_key_index_even_after_a_recent_burst_of_writes()
    {
        Write("second", 5 * StoredIndexBytes);
        long written = _machine.Running.Keyspace.Revision;
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.False(_machine.Running.Backend.NeedsStoredIndex(StoredIndexBytes));
        Assert.True(StartsWithIndex());
        Assert.Equal(written, _machine.Running.Keyspace.Revision);
    }

    [Fact]
    public void A_restarted_member_loads_its_saved_MVCC_key_index_even_after_a_recent_compaction()
    {
        _cluster.Put(_machine, "key", "1");
        _cluster.Put(_machine, "key", "2");
        var compaction = new CompactionRequest { Revision = _machine.Running.Keyspace.Revision };
        _cluster.Wait(_machine.Running.ProposeAsync(new InternalRaftRequest { Compaction = compaction }, default).AsTask());
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.True(StartsWithIndex());
        Assert.Equal("2", _cluster.Get(_machine, "key"));
    }

    private void Write(string key, int size) => _cluster.Put(_machine, key, new string('v', size));

    /// <summary>
    /// Crashes and restarts the member. Returns whether it loaded the key index from its file.
    /// </summary>
    private bool StartsWithIndex()
    {
        _machine.Crash(CrashLoss.All);
        _machine.MayRun = loop => loop != "committer";
        _machine.Start();
        bool hasIndex = _machine.Running.Backend.HasUncheckedPages;
        _machine.MayRun = null;
        return hasIndex;
    }
}
