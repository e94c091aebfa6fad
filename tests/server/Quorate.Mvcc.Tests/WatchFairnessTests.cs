using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>
/// Tests that the processor time of a watcher is charged to the client that created the watcher. Also tests that watchers count
/// against the memory budget, which is the server's limit on the memory for requests, responses and events.
/// </summary>
public sealed class WatchFairnessTests : IDisposable
{
    private const int Budget = 8 << 20;

    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");
    private readonly FakeTimeProvider _time = new();
    private readonly MemoryBudget _budget;
    private readonly FairScheduler _scheduler = new(0, new FakeTimeProvider { AutoAdvanceAmount = FairScheduler.Turn / 2 });
    private readonly CancellationTokenSource _ended = new();

    public WatchFairnessTests() => _budget = new MemoryBudget(Budget, _time);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _ended.Cancel();
        _ended.Dispose();
        _store.Dispose();
    }

    [Fact]
    public async Task Watch_events_for_one_client_are_not_delayed_by_another_client_with_many_watchers()
    {
        const int Many = 5000;
        using WatchStream greedy = Open(), other = Open();
        Watch(greedy, "a", Many);
        Watch(other, "b");
        Assert.Equal(Many + 1, Read(greedy).Count + Read(other).Count);
        _ = _store.Watches.RunAsync(_ended.Token);

        // The read begins first. If it held its lock when the event came, the delivery would wait for a turn that nobody runs.
        Task<WatchOutput?> reading = other.ReadAsync(Cancellation).AsTask();
        _store.Put("a", "1");
        _store.Put("b", "2");
        Assert.Equal(3, (await reading.WaitAsync(TimeSpan.FromMinutes(1), Cancellation))!.Revision);
        Assert.InRange(_store.Watches.PendingEventCount, 0, Many / 10);

        // Run the FairScheduler in a loop: another thread queues the job that delivers the events, and may not have done so yet.
        var ids = new List<long>();
        while (ids.Count < Many)
        {
            Cancellation.ThrowIfCancellationRequested();
            _scheduler.RunTurn();
            ids.AddRange(Read(greedy).Select(output => output.WatchId));
        }

        Assert.Equal(Enumerable.Range(0, Many).Select(id => (long)id), ids.Order());
    }

    /// <summary>Also checks that a FairScheduler job removes the remaining watchers after the stream is disposed.</summary>
    [Fact]
    public void A_watch_stream_with_many_watchers_replays_past_events_in_a_FairScheduler_job()
    {
        _store.Put("a", "1");
        _ = _store.Watches.RunAsync(_ended.Token);
        WatchStream stream = Open();
        Watch(stream, "a", 300, from: 2);
        Assert.All(Read(stream), output => Assert.True(output.Created));
        RunTurns();
        Assert.Equal(300, Read(stream).Count(output => output.Events is [{ Revision: 2 }]));

        stream.Dispose();
        Assert.InRange(_store.Watches.WatcherCount, 1, 299);
        RunTurns();
        Assert.Equal((0, 0, 0), (_store.Watches.WatcherCount, _store.Watches.StreamCount, _budget.Used));
    }

    /// <summary>The watchers must still receive every event once delivery resumes.</summary>
    [Fact]
    public async Task Watchers_use_little_memory_while_the_delivery_of_their_events_is_delayed()
    {
        const int Watchers = 200;
        const int Puts = 40;
        using WatchStream stream = Open();
        Watch(stream, "a", Watchers);
        Read(stream);
        _ = _store.Watches.RunAsync(_ended.Token);
        for (int put = 0; put < Puts; put++)
        {
            _store.Put("a", new string('v', Budget / 32));
        }

        stream.RequestProgress();
        Assert.InRange(_budget.Used, 1, Budget / 4);

        // Stop the thread that dispatches watch events. From now on, the watchers catch up only when the test reads the stream.
        await _ended.CancelAsync();
        var outputs = new List<WatchOutput>();
        for (int events = 0; events < Watchers * Puts;)
        {
            Cancellation.ThrowIfCancellationRequested();
            _scheduler.RunTurn();
            List<WatchOutput> more = Read(stream);
            outputs.AddRange(more);
            events += more.Sum(output => output.Events.Count);
        }

        // Expect events but no progress notification. RequestProgress above was ignored, because the watchers were still behind.
        Assert.All(outputs.GroupBy(output => output.WatchId), own => Assert.Equal(Revisions(2, Puts), Revisions(own)));
    }

    [Fact]
    public void Watch_events_that_are_dropped_from_a_send_queue_to_free_memory_are_read_again_from_the_store()
    {
        using WatchStream stream = Open();
        Watch(stream, "a");
        for (int put = 0; put < 5; put++)
        {
            _store.Put("a", new string('v', 100_000));
            stream.RequestProgress();
        }

        Assert.InRange(_budget.Used, 490_000, 550_000);
        _time.Advance(MemoryBudget.StallTime);
        using (FillQueues())
        {
            Assert.True(SpinWait.SpinUntil(() => _store.Watches.PendingEventCount == 0, TimeSpan.FromMinutes(1)));
        }

        List<WatchOutput> outputs = Read(stream);
        Assert.True(outputs[0].Created);
        Assert.All(outputs[1..], output => Assert.NotEmpty(output.Events));
        Assert.Equal(Revisions(2, 5), Revisions(outputs));
    }

    [Fact]
    public void Only_large_watch_events_are_held_back_when_the_memory_budget_is_exhausted()
    {
        using WatchStream stream = Open();
        Watch(stream, "a");
        using (FillQueues())
        {
            _store.Put("a", "small");
            _store.Put("a", new string('v', 1_000_000));
            _store.Put("a", "small");
            _store.Watches.Dispatch();
            Assert.Equal([2], Revisions(Read(stream)));
        }

        Assert.Equal([3, 4], Revisions(Read(stream)));
    }

    /// <summary>The memory of the event is released when the last stream has sent the event.</summary>
    [Fact]
    public void An_event_shared_by_several_watch_streams_is_charged_to_the_memory_budget_only_once()
    {
        const int Size = 1_000_000;
        WatchStream[] streams = [.. Enumerable.Range(0, 50).Select(_ => Open())];
        Array.ForEach(streams, stream => Watch(stream, "a"));
        Array.ForEach(streams, stream => Read(stream));
        long idle = _budget.Used;
        _store.Put("a", new string('v', Size));
        _store.Watches.Dispatch();
        Assert.Equal(0, _store.Watches.SlowWatcherCount);
        Assert.Single(streams.Select(stream => stream.TryRead()!.Events[0]).Distinct());

        Assert.All(streams[1..], stream => Assert.Null(stream.TryRead()));
        Assert.InRange(_budget.Used - idle, Size, Size + 1000);
        Assert.Null(streams[0].TryRead());
        Assert.Equal(idle, _budget.Used);
        Array.ForEach(streams, stream => stream.Dispose());
    }

    [Fact]
    public void A_large_past_event_is_delivered_to_a_watcher_only_when_the_event_fits_into_the_memory_budget()
    {
        const int Size = Budget * 15 / 64;
        _store.Put("a", "small");
        _store.Put("a", new string('v', Size));
        using WatchStream first = Open(), second = Open();
        Watch(first, "a", from: 3);
        Watch(second, "a", from: 2);
        Assert.True(first.TryRead()!.Created);
        Assert.Equal(3, first.TryRead()!.Events.Single().Revision);
        Assert.InRange(_budget.Used, Size, Size + 1000);

        Assert.Equal([2], Revisions(Read(second)));

        // Meanwhile the member ignores a progress request, but answers the probe by which a client tells that it lives.
        second.RequestProgress();
        Assert.True(second.WaitForRoomAsync(default).IsCompleted);
        second.Refuse("probe");
        Assert.Equal("probe", second.TryRead()!.CancelReason);
        Assert.Null(first.TryRead());
        Assert.Equal([3], Revisions(Read(second)));
    }

    [Fact]
    public void A_watch_event_is_delivered_even_if_another_client_holds_most_of_the_memory_budget()
    {
        using WatchStream stream = Open();
        Watch(stream, "a");
        Read(stream);
        using Reservation idle = NewAccount().Reserve(null);
        Assert.True(idle.TryAdd(Budget * 79 / 100));
        _store.Put("a", new string('v', Budget / 4));
        _store.Watches.Dispatch();

        Assert.Equal([2], Revisions(Read(stream)));
    }

    [Fact]
    public void Past_events_queued_for_a_filtered_watcher_are_charged_to_the_memory_budget()
    {
        const int Keys = 2000, Streams = 10;
        IEnumerable<PutRequest> puts =
            Enumerable.Range(0, Keys).Select(key => new PutRequest { Key = TestStore.Bytes($"k{key}") });
        var txn = new TxnRequest { Success = { puts.Select(put => new RequestOp { RequestPut = put }) } };
        txn.Success.Add(new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = TestStore.Bytes("k0") } });
        _store.Keyspace.Txn(txn);
        long UsedBy(bool wantsAll)
        {
            Account account = NewAccount();
            WatchStream[] streams = [.. Enumerable.Range(0, Streams).Select(_ => _store.Watches.Open(account))];
            var request = new WatchCreateRequest { Key = TestStore.Bytes("k"), RangeEnd = TestStore.Bytes("l") };
            request.StartRevision = 2;
            request.Filters.AddRange(wantsAll ? [] : [WatchCreateRequest.Types.FilterType.Nodelete]);
            Array.ForEach(streams, stream => stream.Create(request));
            Assert.All(streams, stream => Assert.True(stream.TryRead()!.Created));
            Assert.All(streams, stream => Assert.InRange(stream.TryRead()!.Events.Count, Keys, Keys + 1));
            long used = _budget.Used;
            Array.ForEach(streams, stream => stream.Dispose());
            return used;
        }

        // Watchers without a filter share one list of past events (if there are more than eight watchers, as here). Each watcher
        // with a filter needs its own list.
        Assert.InRange(UsedBy(wantsAll: false) - UsedBy(wantsAll: true), Streams * Keys * 4, Budget);
        Assert.Equal(0, _budget.Used);
    }

    [Fact]
    public async Task A_watch_stream_is_notified_when_its_partly_sent_response_is_dropped_to_free_memory()
    {
        var evicted = new TaskCompletionSource();
        using WatchStream stream = Open();
        stream.Queue.SendingEvicted = evicted.SetResult;
        Watch(stream, "a");
        Read(stream);
        _store.Put("a", new string('v', 1_000_000));
        _store.Watches.Dispatch();
        Assert.NotNull(stream.TryRead());
        _time.Advance(MemoryBudget.StallTime);
        using Reservation other = FillQueues();
        await evicted.Task.WaitAsync(TimeSpan.FromMinutes(1), Cancellation);
    }

    [Fact]
    public void A_watch_event_that_is_larger_than_the_whole_memory_budget_is_delivered()
    {
        using WatchStream stream = Open();
        Watch(stream, "a");
        _store.Put("a", new string('v', Budget + 1));
        _store.Watches.Dispatch();
        Assert.Equal([2], Revisions(Read(stream)));
    }

    /// <summary>The memory limit for watchers applies per client, so other clients can still create watchers.</summary>
    [Fact]
    public void A_client_cannot_create_more_watchers_if_its_existing_watchers_use_too_much_memory()
    {
        var request = new WatchCreateRequest { Key = TestStore.Bytes(new string('k', 10_000)) };
        using WatchStream greedy = Open(), other = Open();
        for (int count = 0; count < 10_000 && greedy.Create(request) is not null; count++)
        {
            Read(greedy);
        }

        Assert.Equal($"rpc error: code = ResourceExhausted desc = {WatchStream.ShortageText}",
            Read(greedy).Single().CancelReason);
        Assert.InRange(_budget.Used, Budget / 2, Budget * 7 / 10);
        Assert.NotNull(other.Create(request));
        greedy.Cancel(0);
        greedy.Cancel(1);
        Assert.NotNull(greedy.Create(request));
    }

    /// <summary>The stream also limits how many progress notifications it queues.</summary>
    [Fact]
    public async Task A_watch_stream_stops_accepting_requests_when_too_many_responses_are_unread()
    {
        using WatchStream stream = Open();
        stream.Create(new WatchCreateRequest { ProgressNotify = true });
        for (int count = 1; count < WatchStream.MaxAnswers; count++)
        {
            Assert.True(stream.WaitForRoomAsync(Cancellation).IsCompleted);
            stream.Refuse("no");
        }

        Task room = stream.WaitForRoomAsync(Cancellation);
        for (int count = 0; count < 10 * WatchStream.MaxAnswers; count++)
        {
            stream.NotifyProgress();
        }

        Assert.False(room.IsCompleted);
        Assert.Equal(2 * WatchStream.MaxAnswers, Read(stream).Count);
        await room;
    }

    [Theory]
    [InlineData("b", "d", "b bz c")]
    [InlineData("b", "\0", "b bz c d")]
    [InlineData("bb", "bzz", "bz")]
    [InlineData("b", "c", "b bz")]
    public void A_range_watch_receives_new_and_past_events_only_for_keys_in_its_range(
        string key, string end, string expected)
    {
        // Watchers are indexed by only the first 256 bytes of their keys. The second iteration prepends 300 bytes to all keys, so
        // that the keys differ only after the indexed part.
        foreach (string start in end == "\0" ? [""] : (string[])["", new string('x', 300)])
        {
            var request = new WatchCreateRequest
            {
                Key = TestStore.Bytes(start + key),
                RangeEnd = TestStore.Bytes(start + end),
                StartRevision = _store.Keyspace.Revision + 1,
            };
            using WatchStream live = Open(), late = Open();
            live.Create(request);
            Array.ForEach(["a", "b", "bz", "c", "d"], name => _store.Put(start + name, "v"));
            _store.Watches.Dispatch();
            late.Create(request);
            Assert.All((WatchStream[])[live, late], stream => Assert.Equal(expected, string.Join(' ', Read(stream)
                .SelectMany(output => output.Events).Select(each => each.ToMessage().Kv.Key.ToStringUtf8()[start.Length..]))));
        }
    }

    private static void Watch(WatchStream stream, string key, int count = 1, long from = 0)
    {
        for (int number = 0; number < count; number++)
        {
            stream.Create(new WatchCreateRequest { Key = TestStore.Bytes(key), StartRevision = from });
        }
    }

    private static List<WatchOutput> Read(WatchStream stream)
    {
        var outputs = new List<WatchOutput>();
        while (stream.TryRead() is { } output)
        {
            outputs.Add(output);
        }

        return outputs;
    }

    private static IEnumerable<long> Revisions(int first, int count) => Enumerable.Range(first, count).Select(each => (long)each);

    private static IEnumerable<long> Revisions(IEnumerable<WatchOutput> outputs) =>
        outputs.SelectMany(output => output.Events).Select(each => each.Revision);

    /// <summary>Takes as much of the memory for events as one caller can get.</summary>
    private Reservation FillQueues()
    {
        Reservation all = NewAccount().ReserveQueued(null);
        Assert.True(all.TryAdd(_budget.QueueLimit / 5 * 4));
        return all;
    }

    private Account NewAccount() => new(_scheduler, _budget);

    private WatchStream Open() => _store.Watches.Open(NewAccount());

    private void RunTurns()
    {
        while (_scheduler.RunTurn())
        {
        }
    }
}
