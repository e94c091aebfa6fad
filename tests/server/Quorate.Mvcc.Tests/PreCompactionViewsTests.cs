using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Mvcc.Reading;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>A watcher that is behind reads compacted events from an old state, within the limits for old states.</summary>
public sealed class PreCompactionViewsTests : IDisposable
{
    private const int Puts = 200;

    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");
    private readonly FakeTimeProvider _time = new();
    private readonly FairScheduler _scheduler = new(0, new FakeTimeProvider());
    private readonly CancellationTokenSource _ended = new();
    private readonly Account _account;
    private readonly Task _running;

    public PreCompactionViewsTests()
    {
        States.Time = _time;
        _account = new Account(_scheduler, new MemoryBudget(8 << 20, TimeProvider.System));
        _running = _store.Watches.RunAsync(_ended.Token);
    }

    private LongReadLimiter States => _store.Keyspace.OldStates;

    public void Dispose()
    {
        _ended.Cancel();
        _running.Wait();
        _ended.Dispose();
        _store.Dispose();
    }

    /// <summary>With many watchers, the events still wait for a turn of their caller when the compactions come.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(150)]
    public void Watchers_receive_all_events_across_several_compactions_and_then_hold_nothing(int watchers)
    {
        using WatchStream stream = Watch(watchers);
        WriteAndCompact();
        WriteAndCompact();
        WriteAndCompact();

        Assert.All(Read(stream, watchers).GroupBy(output => output.WatchId), own =>
            Assert.Equal(Enumerable.Range(2, 3 * Puts), own.SelectMany(each => each.Events).Select(each => (int)each.Revision)));
        Assert.True(SpinWait.SpinUntil(() =>
        {
            _scheduler.RunTurn();
            _time.Advance(LongReadLimiter.Interval);
            return States.Oldest == TimeSpan.Zero;
        }, TimeSpan.FromMinutes(1)));
    }

    [Theory]
    [InlineData(1, "old")]
    [InlineData(2, "")]
    public void An_event_that_a_compaction_overtakes_keeps_its_previous_value_for_a_moment(int checks, string expected)
    {
        _store.Put("a", "old");
        using WatchStream stream = _store.Watches.Open(_account);
        stream.Create(new WatchCreateRequest { Key = TestStore.Bytes("a"), PrevKv = true });
        _store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = TestStore.Bytes("a") });
        WatchOutput output = Read(stream)[^1];

        _store.Compact(_store.Keyspace.Revision);
        _store.Backend.Commit();
        Enumerable.Repeat(LongReadLimiter.Interval, checks).ToList().ForEach(_time.Advance);

        using var pairs = new PreviousValueReader(_store.Keyspace, output.Revision, output.IsLive);
        Assert.Equal(expected, Protocol.KeyValues.KeyValue.Parser.ParseFrom(pairs.Of(output.Events[0])).Value.ToStringUtf8());
    }

    [Fact]
    public void A_watcher_that_pauses_for_a_minute_keeps_its_history_within_half_of_the_limit()
    {
        using WatchStream stream = Watch();
        States.PageLimit = () => 1 << 20;
        WriteAndCompact();
        WriteAndCompact();
        for (int check = 0; check < 240; check++)
        {
            _time.Advance(LongReadLimiter.Interval);
        }

        Assert.Equal(2 * Puts, Read(stream).Sum(output => output.Events.Count));
    }

    [Fact]
    public void A_new_watch_cannot_start_in_the_history_that_is_kept_for_another()
    {
        using WatchStream behind = Watch();
        WriteAndCompact();
        using WatchStream late = Watch(from: Puts);

        Assert.Equal([0, Puts + 1], Read(late).Select(output => output.CompactRevision));
    }

    [Fact]
    public void A_new_watch_cannot_start_at_a_compacted_revision_that_is_not_dispatched_yet()
    {
        using var store = new TestStore(new SimulatedDisk(2).Mount(), "/db");
        using WatchStream other = store.Watches.Open(), late = store.Watches.Open();
        other.Create(new WatchCreateRequest { Key = TestStore.Bytes("a") });
        store.Put("a", "1");
        store.Put("a", "2");
        store.Compact(3);
        late.Create(new WatchCreateRequest { Key = TestStore.Bytes("a"), StartRevision = 2 });
        store.Watches.Dispatch();

        Assert.Equal((true, 3), (late.TryRead()?.Created, late.TryRead()?.CompactRevision));
    }

    [Fact]
    public void A_watcher_whose_history_costs_too_much_is_cancelled_without_a_gap()
    {
        using WatchStream stream = Watch();
        States.PageLimit = () => 0;
        WriteAndCompact();
        States.PageLimit = () => long.MaxValue;
        WriteAndCompact();

        List<WatchOutput> outputs = Read(stream);
        int[] revisions = [.. outputs.SelectMany(output => output.Events).Select(each => (int)each.Revision)];
        Assert.Equal(Enumerable.Range(2, revisions.Length), revisions);
        Assert.Equal((2 * Puts) + 1, outputs[^1].CompactRevision);
    }

    [Fact]
    public async Task A_member_that_stops_releases_the_history()
    {
        using WatchStream stream = Watch();
        WriteAndCompact();
        Assert.NotEqual(TimeSpan.Zero, States.Oldest);

        await _ended.CancelAsync();
        await _running;
        _time.Advance(LongReadLimiter.Interval);

        Assert.Equal(TimeSpan.Zero, States.Oldest);
    }

    private WatchStream Watch(int count = 1, long from = 0)
    {
        WatchStream stream = _store.Watches.Open(_account);
        for (int number = 0; number < count; number++)
        {
            stream.Create(new WatchCreateRequest { Key = TestStore.Bytes("a"), StartRevision = from });
        }

        return stream;
    }

    private void WriteAndCompact()
    {
        for (int put = 0; put < Puts; put++)
        {
            _store.Put("a", new string('v', 500));
        }

        _store.Watches.Dispatch();
        _store.Backend.Commit();
        _store.Compact(_store.Keyspace.Revision);
        _store.Backend.Commit();
        _time.Advance(LongReadLimiter.Interval);
    }

    /// <summary>Reads until each watcher is cancelled or has the newest event.</summary>
    private List<WatchOutput> Read(WatchStream stream, int watchers = 1)
    {
        var outputs = new List<WatchOutput>();
        Assert.True(SpinWait.SpinUntil(() =>
        {
            _scheduler.RunTurn();
            while (stream.TryRead() is { } output)
            {
                outputs.Add(output);
                watchers -= output.Canceled || output.Events.Any(each => each.Revision == _store.Keyspace.Revision) ? 1 : 0;
            }

            _time.Advance(LongReadLimiter.Interval);
            return watchers == 0;
        }, TimeSpan.FromMinutes(1)));
        return outputs;
    }
}
