using System.Runtime.CompilerServices;
using Google.Protobuf;
using Quorate.Diagnostics.Supervision;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Simulation.Disks;
using static Quorate.Mvcc.Tests.TestStore;

namespace Quorate.Mvcc.Tests;

public sealed class LargeDeletionTests : IDisposable
{
    private const int Keys = 5000;

    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(false, "0", ":", 0, Keys)]
    [InlineData(false, "0700", "4100", 700, 3400)]
    [InlineData(true, "0", ":", 0, Keys)]
    [InlineData(true, "0700", "4100", 700, 3400)]
    public void A_watcher_gets_each_key_of_large_deletions_with_its_revision(bool isLate, string key, string end, int first,
        int count)
    {
        long next = Fill() + 1;
        using WatchStream stream = _store.Watches.Open();
        var request = new WatchCreateRequest { Key = Bytes(key), RangeEnd = Bytes(end), StartRevision = next };
        _ = isLate ? null : stream.Create(request);
        Delete("0", "2500");
        Delete("2500", ":");
        _store.Put("3000", "again");
        _store.Watches.Dispatch();
        _ = isLate ? stream.Create(request) : null;

        Assert.Equal(
            Enumerable.Range(first, count)
                .Select(number => (Event.Types.EventType.Delete, $"{number:D4}", next + (number / 2500)))
                .Append((Event.Types.EventType.Put, "3000", next + 2)),
            Read(stream).SelectMany(output => output.Events).Select(each => each.ToMessage())
                .Select(each => (each.Type, each.Kv.Key.ToStringUtf8(), each.Kv.ModRevision)));
    }

    [Fact]
    public void A_response_keeps_no_objects_for_most_keys_of_a_large_deletion()
    {
        Fill();
        using WatchStream stream = _store.Watches.Open();
        stream.Create(new WatchCreateRequest { Key = Bytes("0"), RangeEnd = Bytes(":") });
        Delete("0", ":");
        _store.Watches.Dispatch();
        WatchOutput response = Read(stream).Last();
        WeakReference[] sent = Send(response);
        GC.Collect();
        Assert.InRange(sent.Count(each => each.IsAlive), 0, 1100);
        Assert.Equal(Keys, response.Events.Count);
    }

    [Theory]
    [InlineData(false, 0)]
    [InlineData(false, 15)]
    [InlineData(true, 0)]
    [InlineData(true, 15)]
    public void Watchers_that_divide_a_large_deletion_among_them_keep_no_objects_for_most_keys(bool isLate, int skipped)
    {
        string[] keys = [.. Enumerable.Range(0, Keys).Select(number => $"{number:D4}".PadRight(500))];
        long next = keys.Max(key => _store.Put(key, "").Header.Revision) + 1;
        List<WatchStream> streams = [.. Enumerable.Range(0, Keys / 100).Select(_ => _store.Watches.Open())];
        Action[] steps = [Watch, () => Delete("0", ":")];
        foreach (Action step in isLate ? Enumerable.Reverse(steps) : steps)
        {
            step();
            _store.Watches.Dispatch();
        }

        List<WatchOutput> responses = [.. streams.SelectMany(Read)];
        WeakReference[] sent = [.. responses.SelectMany(Send)];
        GC.Collect();

        Assert.InRange(sent.Count(each => each.IsAlive), 0, 2000);
        Assert.Equal(keys.Where((_, number) => number % 100 >= skipped),
            responses.SelectMany(each => each.Events).Select(each => each.ToMessage().Kv.Key.ToStringUtf8()));
        streams.ForEach(stream => stream.Dispose());

        void Watch()
        {
            foreach ((int number, WatchStream stream) in streams.Index())
            {
                ByteString prefix = Bytes($"{number:D2}");
                (ByteString key, ByteString end) = skipped > 0 ? (Bytes($"{number:D2}{skipped}"), Bytes($"{number:D2}:"))
                    : (prefix, ByteString.CopyFrom(KeyRanges.EndOfPrefix(prefix.Span)));
                stream.Create(new WatchCreateRequest { Key = key, RangeEnd = end, StartRevision = next });
            }
        }
    }

    [Fact]
    public void Lists_that_share_pages_keep_their_own_events_and_take_no_memory_for_consecutive_ones()
    {
        WatchEvent[] events = [.. Enumerable.Range(0, 50_000)
            .Select(number => new WatchEvent(new Change(BitConverter.GetBytes(number), null, 0), number / 20_000))];
        EventList[] lists = [.. Enumerable.Range(1, 20).Select(_ => new EventList())];
        SharedEventStorage? pages = null;
        long before = GC.GetAllocatedBytesForCurrentThread();
        for (int number = 0; number < events.Length; number++)
        {
            for (int list = 0; list < lists.Length; list++)
            {
                if (Wants(list, number))
                {
                    lists[list].Append(events[number], (long)number * events[0].Size, ref pages);
                }
            }
        }

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 20 * events.Length);
        Array.ForEach(lists, list => list.RemoveRevision(2));
        pages!.RemoveRevision(2);
        Assert.All(lists, (list, index) => Assert.True(list.Select(each => (BitConverter.ToInt32(each.Change.Key), each.Revision))
            .SequenceEqual(Enumerable.Range(0, 40_000).Where(each => Wants(index, each))
                .Select(each => (each, each / 20_000L)))));

        static bool Wants(int list, int number) => number / 700 % 20 != list;
    }

    [Fact]
    public void A_short_list_at_the_end_of_a_large_deletion_holds_only_its_own_events()
    {
        EventList large = new(), small = new();
        SharedEventStorage? pages = null;
        for (int number = 0; number < 20_030; number++)
        {
            var change = new WatchEvent(new Change(BitConverter.GetBytes(number), null, 0), number < 20_020 ? 2 : 3);
            (number < 20_000 ? large : small).Append(change, large.Bytes + small.Bytes, ref pages);
        }

        small.RemoveRevision(3);

        Assert.Equal(Enumerable.Range(20_000, 20), small.Select(each => BitConverter.ToInt32(each.Change.Key)));
        Assert.Equal(20 * small[0].Size, small.Held.Bytes);
    }

    [Fact]
    public void Nothing_overtakes_a_revision_that_could_not_be_distributed()
    {
        var supervisor = new Supervisor(log: null, TimeProvider.System);
        string? failed = null;
        supervisor.EndWith((task, _) => failed = task);
        var hub = new WatchHub(_store.Keyspace) { Supervisor = supervisor };
        using WatchStream stream = hub.Open();
        stream.Create(new WatchCreateRequest { Key = Bytes("k") });
        hub.Append(2, [null!, null!]);
        Assert.Throws<NullReferenceException>(hub.Dispatch);

        hub.Append(3, [new Change("k"u8.ToArray(), null, 0)]);
        hub.Dispatch();
        stream.RequestProgress();
        Assert.True(Assert.Single(Read(stream)).Created);
        Assert.Equal("watches", failed);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference[] Send(WatchOutput response) =>
        [.. response.Events.Select(each => new WeakReference(each.Pair))];

    private static List<WatchOutput> Read(WatchStream stream)
    {
        List<WatchOutput> outputs = [];
        while (stream.TryRead() is { } output)
        {
            outputs.Add(output);
        }

        return outputs;
    }

    private long Fill() => Enumerable.Range(0, Keys).Max(number => _store.Put($"{number:D4}", "").Header.Revision);

    private void Delete(string key, string end) =>
        _store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = Bytes(key), RangeEnd = Bytes(end) });
}
