using System.Runtime.CompilerServices;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>Work that falls behind, or takes many steps, does not hold on to what it can read again.</summary>
public sealed class BoundedMemoryTests : IDisposable
{
    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");

    public void Dispose() => _store.Dispose();

    [Fact]
    public void A_hub_with_too_many_changes_lets_only_the_callers_of_a_busy_route_read_them_from_the_store()
    {
        var hub = new WatchHub(_store.Keyspace, memory: 400_000);
        var accounts = new Fairness.Accounts();
        List<WatchStream> streams = [.. Enumerable.Range(0, 21).Select(_ => hub.Open(accounts.Create()))];
        streams[1..].ForEach(stream => stream.Create(new WatchCreateRequest { Key = TestStore.Bytes("busy") }));
        streams[..2].ForEach(stream => stream.Create(new WatchCreateRequest { Key = TestStore.Bytes("quiet") }));
        long quiet = _store.Put("quiet", "v").Header.Revision;
        long[] busy = [.. Enumerable.Range(0, 20).Select(_ => _store.Put("busy", new string('v', 10_000)).Header.Revision)];

        hub.Dispatch();

        Assert.Equal((1, 21), (hub.PendingEventCount, hub.SlowWatcherCount));
        Assert.Equal([quiet], RevisionsIn(streams[0]));
        Assert.Equal([quiet, .. busy], RevisionsIn(streams[1]).Order());
        Assert.All(streams[2..], stream => Assert.Equal(busy, RevisionsIn(stream)));
        streams.ForEach(stream => stream.Dispose());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_compaction_frees_each_old_history_before_it_ends(bool isPacked)
    {
        Enumerable.Range(0, 600).ToList().ForEach(number => _store.Put($"k{number % 300:d3}", "v"));
        _store.Backend.Commit();
        if (isPacked)
        {
            _store.Keyspace.Reload();
            Enumerable.Range(0, 300).ToList().ForEach(number => _store.Put($"k{number:d3}", "v"));
        }

        WeakReference first = HistoryOf("k000"u8);
        _store.Keyspace.Compact(_store.Keyspace.Revision);
        _store.Keyspace.ScanCompacted(1000);
        _store.Keyspace.RemoveCompacted(10);

        GC.Collect();

        Assert.Equal((true, false), (_store.Keyspace.IsCompacting, first.IsAlive));
        _store.Keyspace.CompactStep(1000);
        Assert.Equal((false, isPacked ? 600 : 300), (_store.Keyspace.IsCompacting, _store.Keyspace.CompactedRows));
    }

    private static List<long> RevisionsIn(WatchStream stream)
    {
        List<long> received = [];
        while (stream.TryRead() is { } output)
        {
            received.AddRange(output.Events.Select(each => each.Revision));
        }

        return received;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private WeakReference HistoryOf(ReadOnlySpan<byte> key)
    {
        IndexAndRowsView reading = _store.Keyspace.BeginRead();
        reading.Rows.Release();
        return new WeakReference(reading.Root.Find(key)!.Value.Place.Holder);
    }
}
