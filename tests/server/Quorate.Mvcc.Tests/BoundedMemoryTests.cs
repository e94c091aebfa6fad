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
    public void A_hub_with_too_many_changes_lets_only_their_watchers_read_them_from_the_store()
    {
        var hub = new WatchHub(_store.Keyspace, memory: 400_000);
        var accounts = new Fairness.Accounts();
        using WatchStream hot = hub.Open(accounts.Create()), quiet = hub.Open(accounts.Create());
        hot.Create(new WatchCreateRequest { Key = TestStore.Bytes("hot") });
        quiet.Create(new WatchCreateRequest { Key = TestStore.Bytes("quiet") });
        long[] written = [.. Enumerable.Range(0, 20).Select(_ => _store.Put("hot", new string('v', 10_000)).Header.Revision)];

        hub.Dispatch();

        Assert.Equal((0, 1), (hub.PendingEventCount, hub.SlowWatcherCount));
        List<long> received = [];
        while (hot.TryRead() is { } output)
        {
            received.AddRange(output.Events.Select(each => each.Revision));
        }

        Assert.Equal(written, received);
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
        }

        WeakReference first = HistoryOf("k000"u8);
        _store.Keyspace.Compact(_store.Keyspace.Revision);
        while (_store.Keyspace.CompactedRows < 100)
        {
            _store.Keyspace.CompactStep(10);
        }

        GC.Collect();

        Assert.Equal((true, false), (_store.Keyspace.IsCompacting, first.IsAlive));
        _store.Keyspace.CompactStep(1000);
        Assert.Equal((false, 300), (_store.Keyspace.IsCompacting, _store.Keyspace.CompactedRows));
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private WeakReference HistoryOf(ReadOnlySpan<byte> key)
    {
        StoreReading reading = _store.Keyspace.BeginRead();
        reading.Rows.Release();
        return new WeakReference(reading.Root.Find(key)!.Value.Place.Holder);
    }
}
