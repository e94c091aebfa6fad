using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>A store whose database is replaced by a received snapshot, while clients read and watch.</summary>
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
    public void Readers_see_the_old_store_until_the_new_one_is_complete()
    {
        KeyHash before = _follower.Keyspace.HashKv(0);
        _leader.Put("k50", "after");
        _leader.Put("k00", "after");
        _leader.Compact(Keys + 1);
        _leader.CopyTo("/snapshot");
        int looks = 0;
        void look()
        {
            looks++;
            Assert.Equal(Keys, _follower.Read("k", "l").Count);
            Assert.Equal("before", _follower.Read("k50").Kvs.Single().Value.ToStringUtf8());
            Assert.Equal(10, _follower.Read("k20", "l", revision: 50, limit: 10).Kvs.Count);
            Assert.Equal(before, _follower.Keyspace.HashKv(0));
            Assert.Equal("k00", System.Text.Encoding.UTF8.GetString(_follower.Leases.Find(7)!.Keys.Single()));
        }

        _follower.Keyspace.Replace(() =>
        {
            look();
            _follower.Backend.Replace("/snapshot");
            look();
        });

        Assert.Equal(2, looks);
        Assert.Equal("after", _follower.Read("k50").Kvs.Single().Value.ToStringUtf8());
        Assert.Equal(_leader.Keyspace.HashKv(0), _follower.Keyspace.HashKv(0));
        Assert.Empty(_follower.Leases.Find(7)!.Keys);
        Assert.Equal(EtcdErrors.Compacted.Message,
            Assert.Throws<EtcdException>(() => _follower.Read("k50", revision: 50)).Message);
    }

    [Fact]
    public void A_watcher_receives_what_the_snapshot_brought_and_one_of_a_quiet_key_stays()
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
        WatchOutput[] told = Read(stream);
        Assert.Equal(_follower.Keyspace.Revision, told[^1].Revision);

        // Everything that the compaction removes is older than the progress that was reported.
        _leader.Compact(_leader.Keyspace.Revision);
        _leader.Put("k50", "one");
        _leader.Put("k50", "two");
        _leader.CopyTo("/snapshot");
        _follower.Keyspace.Replace(() => _follower.Backend.Replace("/snapshot"));
        _follower.Put("quiet", "now");

        _follower.Watches.Dispatch();
        told = Read(stream);
        Assert.DoesNotContain(told, output => output.Canceled);
        Assert.Equal(["2 one", "2 two", "1 now"], told.OrderByDescending(output => output.WatchId)
            .SelectMany(output => output.Events.Select(each =>
                $"{output.WatchId} {Protocol.KeyValues.KeyValue.Parser.ParseFrom(each.Change.Row).Value.ToStringUtf8()}")));
    }

    private static WatchOutput[] Read(WatchStream stream)
    {
        var told = new List<WatchOutput>();
        while (stream.TryRead() is { } output)
        {
            told.Add(output);
        }

        return [.. told];
    }
}
