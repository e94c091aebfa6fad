using System.Runtime.CompilerServices;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Simulation.Disks;
using static Quorate.Mvcc.Tests.TestStore;

namespace Quorate.Mvcc.Tests;

/// <summary>When a snapshot needs the memory of the old index, nothing keeps that index, whatever state a call is in.</summary>
public sealed class DroppedIndexTests : IDisposable
{
    private const int Keys = 12_000;

    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db", "/index", new HeapPlan(() => 1 << 20));
    private readonly Account _account = new(new FairScheduler(0, TimeProvider.System), new(64 << 20, TimeProvider.System));

    public DroppedIndexTests()
    {
        Keyspace.OldStates.Time = new FakeTimeProvider();
        for (int key = 0; key < Keys; key++)
        {
            _store.Put($"k{key:d5}", "value");
        }

        _store.CopyTo("/snapshot");
    }

    private Keyspace Keyspace => _store.Keyspace;

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData("list that has not begun")]
    [InlineData("list that waits")]
    [InlineData("list that was cancelled")]
    [InlineData("list that is being sent")]
    [InlineData("sorted list that waits")]
    [InlineData("keys-only list that waits")]
    [InlineData("comparison that waits")]
    [InlineData("deletion that waits")]
    [InlineData("hash")]
    [InlineData("space usage")]
    [InlineData("compaction")]
    [InlineData("storing of the index")]
    [InlineData("previous values")]
    [InlineData("state before a compaction")]
    [InlineData("stalled watcher")]
    public void The_old_index_is_free_while_the_new_one_is_loaded(string holder)
    {
        object kept = Begin(holder);
        WeakReference[] parts = PartsOfIndex();
        bool[] alive = [];

        Keyspace.Replace(() => _store.Backend.Replace("/snapshot"), () => alive = AreAlive(parts));

        Assert.Equal([false, false], alive);
        Assert.Equal(Keys, _store.Read("k", "l", limit: 1).Count);
        (kept as IDisposable)?.Dispose();
        GC.KeepAlive(kept);
    }

    [Fact]
    public void A_read_that_registers_after_the_others_were_ended_is_ended_too_but_one_of_the_new_index_is_not()
    {
        using LazyResponse late = BeginList(new RangeRequest(), registers: false);
        WeakReference[] parts = PartsOfIndex();
        bool[] alive = [];

        Keyspace.Replace(() => _store.Backend.Replace("/snapshot"), () =>
        {
            late.Prolong();
            alive = AreAlive(parts);
        });

        Assert.Equal([false, false], alive);
        Assert.Equal(StatusCode.Unavailable, Assert.Throws<EtcdException>(late.Plan).Code);
        using LazyResponse next = BeginList(new RangeRequest());
        Assert.Equal(Keys, ((RangeResponse)next.ToMessage()).Kvs.Count);
    }

    private static bool[] AreAlive(WeakReference[] parts)
    {
        GC.Collect();
        return [.. parts.Select(part => part.IsAlive)];
    }

    /// <summary>Returns the view, and the object that has a key far beyond any piece that a walk has copied.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private WeakReference[] PartsOfIndex()
    {
        KeyIndexView view = Keyspace.Keys;
        return [new(view), new(view.Find("k11000"u8)!.Value.Place.Holder)];
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private object Begin(string holder)
    {
        switch (holder)
        {
            case "list that has not begun":
                LazyResponse unbegun = Keyspace.BeginRange(new RangeRequest { Key = Bytes("k"), RangeEnd = Bytes("l") });
                unbegun.Read.Prolong(_account);
                return unbegun;
            case "list that waits":
                return BeginList(new RangeRequest());
            case "list that was cancelled":
                LazyResponse cancelled = BeginList(new RangeRequest());
                cancelled.Dispose();
                return cancelled;
            case "list that is being sent":
                LazyResponse sent = BeginList(new RangeRequest());
                sent.Plan();
                return (sent, sent.NextStreamMessage(10, 1000));
            case "sorted list that waits":
                return BeginList(new RangeRequest { SortTarget = RangeRequest.Types.SortTarget.Value });
            case "keys-only list that waits":
                return BeginList(new RangeRequest { KeysOnly = true });
            case "comparison that waits":
                var exists = new Compare
                {
                    Key = Bytes("k"),
                    RangeEnd = Bytes("l"),
                    Result = Compare.Types.CompareResult.Greater,
                    Version = 0,
                };
                return Suspend(Keyspace.BeginReadTxn(new TxnRequest { Compare = { exists } }));
            case "deletion that waits":
                var deletion = new DeleteRangeRequest { Key = Bytes("k"), RangeEnd = Bytes("k01"), PrevKv = true };
                return Suspend((LazyResponse)Keyspace.Write(deletion, hasCaller: true));
            case "hash":
                _store.Put("large", new string('v', BackgroundPace.BytesPerStep));
                _store.Put("last", "");
                var pause = new TaskCompletionSource();
                Task hash = Keyspace.HashAsync(0, () => new ValueTask(pause.Task));
                Assert.False(hash.IsCompleted);
                return (pause, hash);
            case "space usage":
                var scan = new HistorySizeScan(Keyspace, new KeyRange("k"u8.ToArray(), "l"u8.ToArray()));
                Assert.True(scan.Step());
                return scan;
            case "compaction":
                Task removed = Keyspace.Compact(Keyspace.Revision);
                Keyspace.CompactStep(100);
                return removed;
            case "storing of the index":
                Keyspace.BeginStoringIndex();
                return _store.Backend.IsStoringIndex;
            case "previous values":
                return new PreviousValueReader(Keyspace, Keyspace.Revision);
            case "state before a compaction":
                Keyspace.OldStates.KeepBeforeCompaction(() => false);
                _store.Watches.History.Keep(Keyspace.Revision);
                return Keyspace.OldStates.BeforeCompaction!;
            default:
                WatchStream stream = _store.Watches.Open();
                stream.Create(new() { Key = Bytes("k"), RangeEnd = Bytes("l"), StartRevision = 1, PrevKv = true });
                Assert.True(stream.TryRead()!.Created);
                Assert.NotEmpty(stream.TryRead()!.Events);
                return stream;
        }
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private LazyResponse BeginList(RangeRequest request, bool registers = true)
    {
        (request.Key, request.RangeEnd) = (Bytes("k"), Bytes("l"));
        return Suspend(Keyspace.BeginRange(request), registers);
    }

    private LazyResponse Suspend(LazyResponse response, bool registers = true)
    {
        response.Account = _account;
        Assert.False(response.TryPlanAtOnce());
        if (registers)
        {
            response.Prolong();
        }

        return response;
    }
}
