using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Simulation.Disks;
using SortOrder = Quorate.Protocol.RangeRequest.Types.SortOrder;
using SortTarget = Quorate.Protocol.RangeRequest.Types.SortTarget;

namespace Quorate.Mvcc.Tests;

/// <summary>A keys-only response comes from the index, and equals the response with values in everything else.</summary>
public sealed class KeysOnlyTests : IDisposable
{
    private const int Keys = 200;

    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");

    public KeysOnlyTests()
    {
        _store.Leases.Grant(1, 60);
        _store.Leases.Grant(2, 60);
    }

    private static RangeRequest AllKeys => new() { Key = TestStore.Bytes("k"), RangeEnd = TestStore.Bytes("l"), KeysOnly = true };

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(SortOrder.None, SortTarget.Key, 0)]
    [InlineData(SortOrder.Descend, SortTarget.Create, 0)]
    [InlineData(SortOrder.None, SortTarget.Key, 1)]
    public void Only_a_key_that_has_changed_since_the_revision_needs_its_row(SortOrder order, SortTarget target, long minCreated)
    {
        _store.Put("k1", "packed", lease: 1);
        _store.Put("k2", "replaced", lease: 1);
        Reload();
        long revision = _store.Put("k3", "new").Header.Revision;
        _store.Put("k2", "later", lease: 2);

        using RangeResult result = _store.Keyspace.Range(
            new(AllKeys) { Revision = revision, SortOrder = order, SortTarget = target, MinCreateRevision = minCreated });

        Assert.Equal(["k1= 1", "k2=replaced 1", "k3= 0"], result.Rows.Select(row => KeyValue.Parser.ParseFrom(row.Span))
            .Select(pair => $"{pair.Key.ToStringUtf8()}={pair.Value.ToStringUtf8()} {pair.Lease}").Order());
    }

    [Fact]
    public void A_key_shows_a_lease_that_the_database_has_lost()
    {
        _store.Backend.PutRow(2, 0, isTombstone: false, RowCodec.Encode("k"u8, 2, 2, 1, "v"u8, lease: 9));
        Reload();

        using RangeResult result = _store.Keyspace.Range(AllKeys);

        Assert.Equal(9, result.ToResponse().Kvs.Single().Lease);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Writes_compactions_and_snapshots_during_a_read_do_not_change_its_response(int seed)
    {
        var random = new Random(seed);
        var time = new FakeTimeProvider();
        Keyspace keyspace = _store.Keyspace;
        keyspace.OldStates.Time = time;
        Account account = new Accounts().Create();
        for (int round = 0; round < 200; round++)
        {
            Write(random);
            var request = new RangeRequest(AllKeys)
            {
                Revision = random.Next(2) * random.NextInt64(Math.Max(1, keyspace.CompactedRevision), keyspace.Revision + 1),
                SortOrder = (SortOrder)random.Next(3),
                SortTarget = (SortTarget)(random.Next(2) * random.Next(5)),
                Limit = random.Next(2) * random.Next(Keys),
                MinCreateRevision = random.Next(4) == 0 ? random.NextInt64(keyspace.Revision) : 0,
            };
            using RangeResult whole = keyspace.Range(new RangeRequest(request) { KeysOnly = false });
            KeyValue[] expected = [.. whole.ToResponse().Kvs.Select(pair => new KeyValue(pair) { Value = ByteString.Empty })];
            using LazyResponse response = keyspace.BeginRange(request);
            response.Read.Prolong(account);
            Action[] events =
            [
                response.Plan, () => Write(random), () => _store.Compact(whole.Revision), Reload, _store.Backend.Commit,
                () => time.Advance(LongReadLimiter.Interval),
            ];
            random.Shuffle(events);
            Array.ForEach(events[random.Next(4)..], happen => happen());

            Assert.Equal(expected, ((RangeResponse)response.ToMessage()).Kvs);
        }
    }

    /// <summary>Builds the index and the leases anew, as after a snapshot.</summary>
    private void Reload()
    {
        _store.Backend.Commit();
        _store.Keyspace.Reload();
    }

    private void Write(Random random)
    {
        for (int count = 0; count < 40; count++)
        {
            int number = random.Next(Keys);
            string key = $"k{number}".PadRight(number % 20 == 0 ? 500 + (number / 10) : 0);
            _ = random.Next(5) == 0
                ? _store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = TestStore.Bytes(key) }).Header
                : _store.Put(key, $"{random.Next()}", lease: random.Next(3)).Header;
        }
    }
}
