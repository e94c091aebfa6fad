using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>Tests an MVCC store whose database is replaced by a snapshot from the leader while clients read and watch.</summary>
public sealed class ReplacedStoreTests : IDisposable
{
    private const int Keys = 100;

    private readonly TestStore _leader;
    private readonly TestStore _follower;

    public ReplacedStoreTests()
    {
        SimulatedFileSystem files = new SimulatedDisk(1).Mount();
        _leader = new TestStore(files, "/leader");
        _follower = new TestStore(files, "/follower");
        foreach (TestStore store in (TestStore[])[_leader, _follower])
        {
            store.Leases.Grant(7, 100);
            for (int key = 0; key < Keys; key++)
            {
                store.Put($"k{key:d2}", "before", lease: key == 0 ? 7 : 0);
            }
        }
    }

    public void Dispose()
    {
        _leader.Dispose();
        _follower.Dispose();
    }

    [Fact]
    public void Reads_return_the_old_data_until_a_snapshot_from_the_leader_is_fully_installed()
    {
        KeyHash before = _follower.Keyspace.HashKv(0);
        _leader.Put("k50", "after");
        _leader.Put("k00", "after");
        _leader.Compact(Keys + 1);
        _leader.CopyTo("/snapshot");
        int checks = 0;
        void AssertOldState()
        {
            checks++;
            Assert.Equal(Keys, _follower.Read("k", "l").Count);
            Assert.Equal("before", _follower.Read("k50").Kvs.Single().Value.ToStringUtf8());
            Assert.Equal(10, _follower.Read("k20", "l", revision: 50, limit: 10).Kvs.Count);
            Assert.Equal(before, _follower.Keyspace.HashKv(0));
            Assert.Equal("k00", System.Text.Encoding.UTF8.GetString(_follower.Leases.Find(7)!.Keys.Single()));
        }

        _follower.Keyspace.Replace(() =>
        {
            AssertOldState();
            _follower.Backend.Replace("/snapshot");
            AssertOldState();
        });

        Assert.Equal(2, checks);
        Assert.Equal("after", _follower.Read("k50").Kvs.Single().Value.ToStringUtf8());
        Assert.Equal(_leader.Keyspace.HashKv(0), _follower.Keyspace.HashKv(0));
        Assert.Empty(_follower.Leases.Find(7)!.Keys);
        Assert.Equal(EtcdErrors.Compacted.Message,
            Assert.Throws<EtcdException>(() => _follower.Read("k50", revision: 50)).Message);
    }

    /// <summary>Installing the snapshot must not cancel an idle watcher.</summary>
    [Fact]
    public void Watchers_receive_their_missed_events_after_a_snapshot_is_installed()
    {
        using WatchStream stream = _follower.Watches.Open();
        stream.Create(new WatchCreateRequest { Key = TestStore.Bytes("quiet"), WatchId = 1 });
        stream.Create(new WatchCreateRequest { Key = TestStore.Bytes("k50"), WatchId = 2 });
        for (int number = 0; number < 50; number++)
        {
            _leader.Put("k01", "x");
            _follower.Put("k01", "x");
        }

        stream.RequestProgress();
        WatchOutput[] responses = Read(stream);
        Assert.Equal(_follower.Keyspace.Revision, responses[^1].Revision);

        // The compaction removes only revisions before the last progress notification, so no watcher misses an event.
        _leader.Compact(_leader.Keyspace.Revision);
        _leader.Put("k50", "one");
        _leader.Put("k50", "two");
        _leader.CopyTo("/snapshot");
        _follower.Keyspace.Replace(() => _follower.Backend.Replace("/snapshot"));
        _follower.Put("quiet", "now");

        _follower.Watches.Dispatch();
        responses = Read(stream);
        Assert.DoesNotContain(responses, output => output.Canceled);
        Assert.Equal(["2 one", "2 two", "1 now"], responses.OrderByDescending(output => output.WatchId)
            .SelectMany(output => output.Events.Select(each =>
                $"{output.WatchId} {Protocol.KeyValues.KeyValue.Parser.ParseFrom(each.Change.Row).Value.ToStringUtf8()}")));
    }

    private static WatchOutput[] Read(WatchStream stream)
    {
        var responses = new List<WatchOutput>();
        while (stream.TryRead() is { } output)
        {
            responses.Add(output);
        }

        return [.. responses];
    }
}
