using System.Runtime.CompilerServices;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Mvcc.Reading;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>Tests for how long responses, watchers, hashes and snapshots may hold an old state of the store.</summary>
public sealed class OldStateTests : IDisposable
{
    private const int Keys = 2000;
    private const int Length = 700;

    /// <summary>Enough for the pages of one state, but not for those of two.</summary>
    private const long OneState = 2 * Keys * Length;

    private readonly FakeTimeProvider _time = new();
    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");
    private readonly List<string> _ended = [];

    public OldStateTests()
    {
        States.Time = _time;
        States.PageLimit = () => OneState;
        States.Ended += (hold, _) => _ended.Add(hold.Holder);
        ReplaceAll('a');
    }

    private LongReadLimiter States => _store.Keyspace.OldStates;

    public void Dispose() => _store.Dispose();

    [Fact]
    public void A_response_that_makes_progress_outlasts_any_number_of_compactions()
    {
        States.PageLimit = () => 2 * OneState;
        using LazyResponse response = DeleteAll();
        for (int round = 0; round < 5; round++)
        {
            ReplaceAll('b');
            Pass(seconds: 20);
            response.Read.Touch();
        }

        Assert.Equal(TimeSpan.FromSeconds(100), States.Oldest);
        Assert.Equal(Enumerable.Repeat(new string('a', Length), Keys),
            ((DeleteRangeResponse)response.ToMessage()).PrevKvs.Select(pair => pair.Value.ToStringUtf8()));
    }

    [Fact]
    public async Task Every_kind_of_holder_is_ended_and_reported_when_it_keeps_too_many_pages()
    {
        States.PageLimit = () => OneState / 4;
        var pause = new TaskCompletionSource();
        Task hash = _store.Keyspace.HashAsync(0, () => new ValueTask(pause.Task));
        using ReadTransactionHold snapshot = Hold("snapshot");
        using LazyResponse response = DeleteAll();
        var change = new WatchEvent(new Change([.. "k0000"u8], null, 0), _store.Keyspace.Revision);
        using var previous = new PreviousValueReader(_store.Keyspace, change.Revision);
        ReplaceAll('b');
        Assert.InRange(previous.Of(change).Length, Length, Length + 100);
        Pass(seconds: 1);
        pause.SetResult();

        Assert.Equal(["hash", "response", "snapshot", "watch with previous values"], _ended.Order());
        Assert.Equal(1, _store.Backend.OpenReads);
        EtcdException[] errors =
        [
            await Assert.ThrowsAsync<EtcdException>(() => hash),
            Assert.Throws<EtcdException>(() => snapshot.ReadParts(4096).First()),
            Assert.Throws<EtcdException>(response.ToMessage),
            Assert.Throws<EtcdException>(() => previous.Of(change).Length),
        ];
        Assert.All(errors, error => Assert.Equal(StatusCode.Unavailable, error.Code));
    }

    [Theory]
    [InlineData(false, false, "older")]
    [InlineData(false, true, "newer")]
    [InlineData(true, false, "newer")]
    public void Stalled_holders_are_ended_first_and_those_for_members_last(bool isOlderForPeer, bool newerStalls, string expected)
    {
        using ReadTransactionHold older = Hold("older", isOlderForPeer);
        ReplaceAll('b');
        using ReadTransactionHold newer = Hold("newer");
        for (int second = 0; newerStalls && second < 5; second++)
        {
            Pass(seconds: 1);
            older.Touch();
        }

        ReplaceAll('c');
        Pass(seconds: 1);

        Assert.Equal([expected], _ended);
    }

    [Fact]
    public void A_stalled_holder_may_keep_half_as_much_as_one_that_makes_progress()
    {
        using ReadTransactionHold snapshot = Hold("snapshot");
        ReplaceAll('b');
        Pass(seconds: 2);
        Assert.Empty(_ended);

        Pass(seconds: 1);
        Assert.Equal(["snapshot"], _ended);
    }

    [Fact]
    public void An_abandoned_holder_stays_only_while_it_costs_little()
    {
        using ReadTransactionHold snapshot = Hold("snapshot");
        _store.Put("other", "x");
        _store.Backend.Commit();
        Pass(seconds: 60);
        Assert.Empty(_ended);

        ReplaceAll('b');
        Pass(seconds: 1);
        Assert.Equal(["snapshot"], _ended);
    }

    [Fact]
    public void Stalled_watchers_lose_their_old_key_indexes_when_these_take_too_much_memory()
    {
        (States.PageLimit, States.MemoryLimit) = (() => long.MaxValue, () => Keys * 400);
        var watchers = new List<(PreviousValueReader Pairs, WeakReference Index)>();
        for (int round = 0; round < 4; round++)
        {
            watchers.Add((new PreviousValueReader(_store.Keyspace, _store.Keyspace.Revision), CurrentIndex()));

            // A hold also keeps the batch that was open when it began. Keep that small.
            _store.Put("other", "x");
            _store.Backend.Commit();
            ReplaceAll('b');
            Pass(seconds: 1);
        }

        GC.Collect();
        Assert.Equal([false, false, false, true], watchers.Select(watcher => watcher.Index.IsAlive));
        watchers.ForEach(watcher => watcher.Pairs.Dispose());
    }

    [Fact]
    public void Keys_that_come_and_go_later_do_not_count_against_a_reader()
    {
        (States.PageLimit, States.MemoryLimit) = (() => long.MaxValue, () => Keys * 1000);
        using LazyResponse response = DeleteAll();
        _store.Backend.Commit();
        for (int round = 0; round < 12; round++)
        {
            ReplaceAll('b');
            DeleteAll().Dispose();
            _store.Compact(_store.Keyspace.Revision);
        }

        Pass(seconds: 1);
        Assert.Empty(_ended);
    }

    [Fact]
    public void A_response_costs_nothing_until_a_compaction_passes_its_revision()
    {
        (States.PageLimit, States.MemoryLimit) = (() => 0, () => 0);
        using LazyResponse response = DeleteAll();
        _store.Put("k0000", "new");
        _store.Backend.Commit();
        Pass(seconds: 60);

        Assert.Equal(TimeSpan.Zero, States.Oldest);
        Assert.Equal(Keys, ((DeleteRangeResponse)response.ToMessage()).PrevKvs.Count(pair => pair.Value.Length == Length));
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private WeakReference CurrentIndex()
    {
        IndexAndRowsView reading = _store.Keyspace.BeginRead();
        reading.Rows.Release();
        return new WeakReference(reading.Root);
    }

    private ReadTransactionHold Hold(string holder, bool isForPeer = false) =>
        States.Hold(_store.Backend.BeginCopy(), holder, isForPeer);

    private LazyResponse DeleteAll()
    {
        var request = new DeleteRangeRequest { Key = TestStore.Bytes("k"), RangeEnd = TestStore.Bytes("l"), PrevKv = true };
        var response = (LazyResponse)_store.Keyspace.Write(request, hasCaller: true);
        response.Plan();
        response.Read.Register(States);
        return response;
    }

    private void ReplaceAll(char value)
    {
        for (int key = 0; key < Keys; key++)
        {
            _store.Put($"k{key:d4}", new string(value, Length));
        }

        _store.Compact(_store.Keyspace.Revision);
        _store.Backend.Commit();
    }

    private void Pass(int seconds)
    {
        for (TimeSpan passed = default; passed.TotalSeconds < seconds; passed += LongReadLimiter.Interval)
        {
            _time.Advance(LongReadLimiter.Interval);
        }
    }
}
