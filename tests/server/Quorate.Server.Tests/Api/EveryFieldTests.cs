using System.Buffers;
using System.Collections;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.Http.Rpc;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Reading;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Gateway;
using Quorate.Server.Api.Services;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Tests.Api;

/// <summary>
/// Some encoders list the fields of a response by hand, and would silently drop a new one. These tests fill every field that the
/// descriptor has, and expect it back. If one fails after a change of the protocol, add the field to the encoder.
/// </summary>
public sealed class EveryFieldTests
{
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("key");
    private static readonly PutRequest s_put = new() { Key = s_key, Value = ByteString.CopyFromUtf8("value"), Lease = 77 };

    private readonly Member _member;

    public EveryFieldTests()
    {
        var cluster = VirtualCluster.Started("one");
        _member = cluster.Leader.Running;
        cluster.Wait(cluster.Leader.Running.ProposeAsync(
            new InternalRaftRequest { LeaseGrant = new() { ID = s_put.Lease, TTL = 3600 } }, CancellationToken.None).AsTask());
        _member.Keyspace.Put(s_put);
    }

    [Fact]
    public void A_transaction_keeps_every_field_of_every_kind_of_operation()
    {
        using var response = (LazyResponse)_member.Keyspace.Write(new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestRange = new() { Key = s_key } },
                new RequestOp { RequestPut = new(s_put) { PrevKv = true } },
                new RequestOp { RequestDeleteRange = new() { Key = s_key, PrevKv = true } },
            },
        }, hasCaller: true);

        IMessage expected = Fill(response.ToMessage());

        AssertProtobuf(expected, response);
        AssertJson(expected, writer => new KvJsonWriter(writer, response));
    }

    [Fact]
    public void A_streamed_range_keeps_every_field()
    {
        using LazyResponse range = _member.Keyspace.BeginRange(new RangeRequest { Key = s_key });
        range.Plan();
        LazyResponse response = range.NextStreamMessage(long.MaxValue, long.MaxValue);

        AssertProtobuf(Fill(response.ToMessage()), response);
    }

    [Fact]
    public void A_watch_response_keeps_every_field()
    {
        const int Limit = 10_000;
        using RangeResult stored = _member.Keyspace.Range(new RangeRequest { Key = s_key });
        long revision = _member.Keyspace.Revision + 1;
        WatchResponse expected = Fill(new WatchResponse
        {
            Header = new ServiceContext(_member, new ApiOptions()).Header(revision),
            Events = { new Event { PrevKv = stored.ToResponse().Kvs.Single() } },
        });

        // The filled event is a deletion, whose pair has only two fields. So a put follows, with a full pair.
        expected.Events[0].Kv = new KeyValue { Key = s_key, ModRevision = revision };
        expected.Events.Add(new Event { Kv = Fill(new KeyValue()) });
        using var previous = new PreviousValueReader(_member.Keyspace, revision);
        var response = new LazyWatchResponse(_member, new WatchOutput
        {
            Revision = revision,
            WatchId = expected.WatchId,
            Created = expected.Created,
            Canceled = expected.Canceled,
            CompactRevision = expected.CompactRevision,
            CancelReason = expected.CancelReason,
            MayFragment = true,

            // The last event does not fit, which makes the response a fragment.
            Events = [EventOf(row: null), EventOf(expected.Events[1].Kv.ToByteArray()), EventOf(new byte[Limit])],
        }, previous);

        response.AddEvents(Limit);

        Assert.Equal(expected, response.ToMessage());
        AssertJson(expected, writer => new WatchJsonWriter(writer, response));

        WatchEvent EventOf(byte[]? row) => new(new Change([.. s_key], row, revision), revision);
    }

    [Fact]
    public void A_list_of_leases_keeps_every_field()
    {
        LeaseLeasesResponse expected = Fill(new LeaseLeasesResponse());

        byte[] bytes = new LeaseList(expected.Header, [expected.Leases[0].ID]).ToByteArray();

        Assert.Equal(expected, LeaseLeasesResponse.Parser.ParseFrom(bytes));
    }

    [Fact]
    public void A_stored_pair_keeps_every_field()
    {
        KeyValue expected = Fill(new KeyValue());

        RowParts row = RowCodec.Decode(expected.ToByteArray());
        byte[] bytes = RowCodec.Encode(row.Key, row.Created, row.Modified, row.Version, row.Value, row.Lease);

        Assert.Equal(expected, KeyValue.Parser.ParseFrom(bytes));
    }

    private static void AssertProtobuf(IMessage expected, LazyResponse response)
    {
        var body = new KvResponseBody(response);
        byte[] bytes = new byte[body.Size];
        body.Fill(bytes);
        Assert.Equal(expected, expected.Descriptor.Parser.ParseFrom(bytes[MessagePrefix.Length..]));
    }

    private static void AssertJson(IMessage expected, Func<Utf8JsonWriter, PiecewiseJsonWriter> create)
    {
        var json = new ArrayBufferWriter<byte>();
        using var writer = new Utf8JsonWriter(json);
        Assert.False(create(writer).WritePiece());
        Assert.Equal(expected, expected.Descriptor.Parser.ParseJson(Encoding.UTF8.GetString(json.WrittenSpan)));
    }

    /// <summary>Gives a value to each field that has none, also in nested messages.</summary>
    /// <param name="path">The fields that lead to the message. They are not filled again, because transactions nest.</param>
    private static T Fill<T>(T message, params FieldDescriptor[] path)
        where T : IMessage
    {
        IMessage empty = EmptyOf(message.Descriptor);
        foreach (FieldDescriptor field in message.Descriptor.Fields.InFieldNumberOrder().Except(path))
        {
            object? value = field.Accessor.GetValue(message);
            if (value is IList items)
            {
                AddMissing(items, field);
            }
            else if (field.RealContainingOneof?.Accessor.GetCaseFieldDescriptor(message) is null
                && Equals(value, field.Accessor.GetValue(empty)))
            {
                field.Accessor.SetValue(message, value = SampleOf(field));
            }

            foreach (IMessage nested in (value as IList ?? new[] { value }).OfType<IMessage>())
            {
                Fill(nested, [.. path, field]);
            }
        }

        return message;
    }

    /// <summary>Makes a list have an item, and one for each alternative if its items have a oneof.</summary>
    private static void AddMissing(IList items, FieldDescriptor field)
    {
        IEnumerable<FieldDescriptor> alternatives =
            field.FieldType == FieldType.Message ? field.MessageType.Oneofs.SelectMany(oneof => oneof.Fields) : [];
        foreach (FieldDescriptor missing in alternatives.Where(each => !items.Cast<IMessage>().Any(each.Accessor.HasValue)))
        {
            IMessage item = EmptyOf(field.MessageType);
            missing.Accessor.SetValue(item, SampleOf(missing));
            items.Add(item);
        }

        if (items.Count == 0)
        {
            items.Add(SampleOf(field));
        }
    }

    private static IMessage EmptyOf(MessageDescriptor type) => type.Parser.ParseFrom(ByteString.Empty);

    /// <summary>Returns a value that depends on the field, so that an encoder cannot confuse two numbers or texts.</summary>
    private static object SampleOf(FieldDescriptor field) => field.FieldType switch
    {
        FieldType.Message => EmptyOf(field.MessageType),
        FieldType.Enum => Enum.ToObject(field.EnumType.ClrType, field.EnumType.Values[^1].Number),
        FieldType.Bool => true,
        FieldType.String => field.Name,
        FieldType.Bytes => ByteString.CopyFromUtf8(field.Name),
        FieldType.Int64 => long.MaxValue - field.FieldNumber,
        FieldType.UInt64 => ulong.MaxValue - (ulong)field.FieldNumber,
        _ => throw new NotSupportedException($"add a sample of the type {field.FieldType}, for {field.FullName}"),
    };
}
