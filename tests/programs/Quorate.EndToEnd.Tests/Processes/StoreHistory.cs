using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// Replays a member's watch events to compute its key-value pairs at any revision, independently of the server's code.
/// </summary>
public sealed class StoreHistory
{
    private readonly List<Event> _events = [];

    public long Revision => _events.Count > 0 ? _events[^1].Kv.ModRevision : 1;

    /// <summary>Reads all changes from a member, from the first revision on.</summary>
    public static async Task<StoreHistory> ReadAsync(ClusterMember member)
    {
        using var connection = new Connection(member);
        long last = (await connection.Kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("k") },
            deadline: Connection.Within(20))).Header.Revision;
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch =
            connection.Watches.Watch(deadline: Connection.Within(60));
        var all = new WatchCreateRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0), StartRevision = 1 };
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = all });
        var history = new StoreHistory();
        while (history.Revision < last && await watch.ResponseStream.MoveNext(default))
        {
            Assert.False(watch.ResponseStream.Current.Canceled, watch.ResponseStream.Current.CancelReason);
            history._events.AddRange(watch.ResponseStream.Current.Events);
        }

        return history;
    }

    public bool HasPut(long revision, ByteString key, ByteString value) => Of(revision).Any(change =>
        change.Type == Event.Types.EventType.Put && change.Kv.Key == key && change.Kv.Value == value);

    /// <summary>Returns the key-value pairs that existed at a revision, sorted by key.</summary>
    public IReadOnlyList<KeyValue> At(long revision)
    {
        var keys = new Dictionary<ByteString, KeyValue>();
        foreach (Event change in _events.TakeWhile(change => change.Kv.ModRevision <= revision))
        {
            if (change.Type == Event.Types.EventType.Delete)
            {
                keys.Remove(change.Kv.Key);
                continue;
            }

            KeyValue? before = keys.GetValueOrDefault(change.Kv.Key);
            keys[change.Kv.Key] = new KeyValue
            {
                Key = change.Kv.Key,
                Value = change.Kv.Value,
                Lease = change.Kv.Lease,
                ModRevision = change.Kv.ModRevision,
                CreateRevision = before?.CreateRevision ?? change.Kv.ModRevision,
                Version = (before?.Version ?? 0) + 1,
            };
        }

        return Sorted(keys.Values);
    }

    /// <summary>Reads the current key-value pairs and the latest revision directly from a member's database file.</summary>
    public static (IReadOnlyList<KeyValue> Keys, long Revision) Load(string dataDirectory)
    {
        using var database = BoltDatabase.Open(LocalFileSystem.Instance, $"{dataDirectory}/member/snap/db",
            new BoltOptions { ReadOnly = true });
        using BoltReadTransaction transaction = database.BeginRead();
        var keys = new Dictionary<ByteString, KeyValue>();
        long revision = 1; // A store without changes is at revision 1.
        BoltCursor cursor = transaction.Bucket(Buckets.Key)!.Cursor();
        for (bool more = cursor.First(); more; more = cursor.Next())
        {
            KeyValue row = KeyValue.Parser.ParseFrom(cursor.Value);
            (revision, _, bool isTombstone) = RevisionKey.Decode(cursor.Key);
            if (isTombstone)
            {
                keys.Remove(row.Key);
            }
            else if (!row.Key.IsEmpty)
            {
                keys[row.Key] = row;
            }
        }

        return (Sorted(keys.Values), revision);
    }

    private IEnumerable<Event> Of(long revision)
    {
        int low = 0, high = _events.Count;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            (low, high) = _events[middle].Kv.ModRevision < revision ? (middle + 1, high) : (low, middle);
        }

        return _events.Skip(low).TakeWhile(change => change.Kv.ModRevision == revision);
    }

    private static KeyValue[] Sorted(IEnumerable<KeyValue> keys) =>
        [.. keys.OrderBy(pair => pair.Key.ToStringUtf8(), StringComparer.Ordinal)];
}
