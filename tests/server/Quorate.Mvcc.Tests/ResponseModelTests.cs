using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Simulation.Disks;
using SortOrder = Quorate.Protocol.RangeRequest.Types.SortOrder;
using SortTarget = Quorate.Protocol.RangeRequest.Types.SortTarget;

namespace Quorate.Mvcc.Tests;

/// <summary>
/// Runs random transactions against the store and against a dictionary as a model, and compares the responses. The store's
/// responses load their data lazily. The test therefore reads each response only after further writes, a commit, and a switch to
/// a newer read transaction.
/// </summary>
public sealed class ResponseModelTests : IDisposable
{
    private const int Keys = 1500;

    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");
    private readonly FakeTimeProvider _time = new();
    private readonly SortedDictionary<string, KeyValue> _model = new(StringComparer.Ordinal);
    private Random _random = new(0);

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void A_read_inside_a_transaction_sees_earlier_writes_but_not_later_writes(int seed)
    {
        _random = new Random(seed);
        _store.Keyspace.OldStates.Time = _time;
        Account account = new Accounts().Create();
        Apply([.. Enumerable.Range(0, Keys).Select(PutOf)], out _);
        for (int round = 0; round < 60; round++)
        {
            object written = Apply([.. Enumerable.Range(0, 8).Select(_ => RandomOperation())], out List<string> expected);
            using var lazy = written as LazyResponse;
            lazy?.Read.Prolong(account);
            if (_random.Next(2) == 0)
            {
                lazy?.Plan();
            }

            Apply([.. Enumerable.Range(0, 20).Select(_ => PutOf(_random.Next(Keys)))], out _, hasCaller: false);
            _store.Backend.Commit();
            _time.Advance(TimeSpan.FromSeconds(1));

            Assert.Equal(expected, ((TxnResponse)Keyspace.Complete(written)).Responses.Select(TextOf));
        }
    }

    private static string TextOf(ResponseOp response) => response.ResponseCase switch
    {
        ResponseOp.ResponseOneofCase.ResponsePut => TextOf(response.ResponsePut.PrevKv is { } pair ? [pair] : []),
        ResponseOp.ResponseOneofCase.ResponseDeleteRange => TextOf(response.ResponseDeleteRange.PrevKvs),
        _ => TextOf(response.ResponseRange.Kvs, response.ResponseRange.Count, response.ResponseRange.More),
    };

    private static string TextOf(IEnumerable<KeyValue> pairs, long count = 0, bool more = false) =>
        $"{count} {more} {string.Join(' ', pairs.Select(TextOf))}";

    private static string TextOf(KeyValue pair) =>
        $"{pair.Key.ToStringUtf8()}={pair.Value.ToStringUtf8()}@{pair.ModRevision}/{pair.Version}";

    private static ByteString KeyOf(int number) => TestStore.Bytes($"{number:d4}");

    private RequestOp PutOf(int number) => new()
    {
        RequestPut = new() { Key = KeyOf(number), Value = TestStore.Bytes($"value-0{_random.Next(300)}"), PrevKv = true },
    };

    /// <summary>
    /// Generates a put, delete or range request. Most use the lowest few keys, so that one transaction often touches a key
    /// several times.
    /// </summary>
    private RequestOp RandomOperation()
    {
        int from = _random.Next(12);
        long Sometimes(long below) => _random.Next(8) == 0 ? _random.NextInt64(below) : 0;
        return _random.Next(5) switch
        {
            0 or 1 => PutOf(from),
            2 => new RequestOp
            {
                RequestDeleteRange = new DeleteRangeRequest { Key = KeyOf(from), RangeEnd = KeyOf(from + 3), PrevKv = true },
            },
            _ => new RequestOp
            {
                RequestRange = new RangeRequest
                {
                    Key = KeyOf(from),
                    RangeEnd = _random.Next(5) == 0 ? ByteString.Empty : KeyOf(_random.Next(Keys)),
                    Limit = _random.Next(2) * _random.Next(700),
                    SortOrder = (SortOrder)_random.Next(3),
                    SortTarget = (SortTarget)(_random.Next(2) * _random.Next(5)),
                    KeysOnly = _random.Next(4) == 0,
                    CountOnly = _random.Next(10) == 0,
                    MinModRevision = Sometimes(_store.Keyspace.Revision),
                    MaxModRevision = Sometimes(_store.Keyspace.Revision),
                    MinCreateRevision = Sometimes(_store.Keyspace.Revision),
                    MaxCreateRevision = Sometimes(_store.Keyspace.Revision),
                },
            },
        };
    }

    private object Apply(RequestOp[] operations, out List<string> expected, bool hasCaller = true)
    {
        long revision = _store.Keyspace.Revision + 1;
        expected = [.. operations.Select(operation => ApplyToModel(operation, revision))];
        return _store.Keyspace.Write(new TxnRequest { Success = { operations } }, hasCaller);
    }

    private string ApplyToModel(RequestOp operation, long revision)
    {
        if (operation.RequestPut is { } put)
        {
            KeyValue? before = _model.GetValueOrDefault(put.Key.ToStringUtf8());
            _model[put.Key.ToStringUtf8()] = new KeyValue
            {
                Key = put.Key,
                Value = put.Value,
                CreateRevision = before?.CreateRevision ?? revision,
                ModRevision = revision,
                Version = (before?.Version ?? 0) + 1,
            };
            return TextOf(before is null ? [] : [before]);
        }

        if (operation.RequestDeleteRange is { } delete)
        {
            List<KeyValue> deleted = Find(delete.Key, delete.RangeEnd);
            deleted.ForEach(pair => _model.Remove(pair.Key.ToStringUtf8()));
            return TextOf(deleted);
        }

        return ReadModel(operation.RequestRange);
    }

    private string ReadModel(RangeRequest range)
    {
        List<KeyValue> all = Find(range.Key, range.RangeEnd);
        int limit = range.Limit > 0 ? (int)range.Limit : Keys;
        IEnumerable<KeyValue> pairs = range.CountOnly ? [] : all;
        pairs = pairs.Where(pair => pair.ModRevision >= range.MinModRevision && pair.CreateRevision >= range.MinCreateRevision
            && (range.MaxModRevision == 0 || pair.ModRevision <= range.MaxModRevision)
            && (range.MaxCreateRevision == 0 || pair.CreateRevision <= range.MaxCreateRevision));
        string FieldOf(KeyValue pair) => range.SortTarget switch
        {
            SortTarget.Version => $"{pair.Version:d9}",
            SortTarget.Create => $"{pair.CreateRevision:d9}",
            SortTarget.Mod => $"{pair.ModRevision:d9}",
            SortTarget.Value => pair.Value.ToStringUtf8(),
            _ => pair.Key.ToStringUtf8(),
        };
        List<KeyValue> sorted = range.SortOrder == SortOrder.Descend
            ? [.. pairs.OrderByDescending(FieldOf, StringComparer.Ordinal)]
            : [.. pairs.OrderBy(FieldOf, StringComparer.Ordinal)];
        return TextOf(sorted.Take(limit).Select(pair => range.KeysOnly ? new KeyValue(pair) { Value = ByteString.Empty } : pair),
            all.Count, sorted.Count > limit);
    }

    private List<KeyValue> Find(ByteString key, ByteString end)
    {
        var range = new KeyRange(key.ToByteArray(), end.ToByteArray());
        return [.. _model.Values.Where(pair => range.Contains(pair.Key.Span))];
    }
}
