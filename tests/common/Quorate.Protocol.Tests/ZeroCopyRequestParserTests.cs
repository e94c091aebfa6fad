using Google.Protobuf;
using Quorate.Protocol.Wire;

namespace Quorate.Protocol.Tests;

public sealed class ZeroCopyRequestParserTests
{
    private static readonly PutRequest s_put =
        new() { Key = ByteString.CopyFromUtf8("key"), Value = ByteString.CopyFrom(new byte[5000]), Lease = 7 };

    private static readonly InternalRaftRequest s_request = new()
    {
        Header = new RequestHeader { ID = 1, Username = "user" },
        Put = s_put,
        Txn = new TxnRequest
        {
            Compare = { new Compare { Value = s_put.Value } },
            Success = { new RequestOp { RequestRange = new() }, new RequestOp { RequestPut = s_put }, new RequestOp() },
            Failure = { new RequestOp { RequestPut = s_put } },
        },
    };

    [Fact]
    public void Large_values_refer_to_the_bytes_of_the_entry()
    {
        byte[] entry = s_request.ToByteArray();

        InternalRaftRequest parsed = ZeroCopyRequestParser.Parse(entry);

        Assert.Equal(s_request, parsed);
        Assert.All([parsed.Put, parsed.Txn.Success[1].RequestPut], put => Assert.True(put.Value.Span.Overlaps(entry)));
    }

    [Fact]
    public void Repeated_and_damaged_fields_have_the_same_outcome_as_with_the_library()
    {
        var random = new Random(1);
        byte[] twice = [.. s_request.ToByteArray(), .. s_request.ToByteArray()];
        int[] structure = [.. Enumerable.Range(0, twice.Length).Where(index => twice[index] != 0)];
        for (int round = 0; round < 3000; round++)
        {
            byte[] entry = [.. twice];
            entry[structure[random.Next(structure.Length)]] = (byte)random.Next(256);

            Assert.Equal(Outcome(() => InternalRaftRequest.Parser.ParseFrom(entry.AsSpan())),
                Outcome(() => ZeroCopyRequestParser.Parse(entry)));
        }
    }

    [Fact]
    public void Of_a_call_only_a_value_that_is_nearly_the_whole_message_refers_to_its_bytes()
    {
        TxnRequest update = UpdateOf(valueSize: 300_000);
        byte[] message = update.ToByteArray();

        var parsed = ZeroCopyRequestParser.ParseCall<TxnRequest>(message);

        Assert.Equal(update, parsed);
        Assert.True(parsed.Success[0].RequestPut.Value.Span.Overlaps(message));
        Array.Clear(message);
        Assert.Equal(UpdateOf(valueSize: 300_000, fill: 0), parsed);
    }

    [Theory]
    [InlineData(300_000, 5000)]
    [InlineData(5000, 300_000)]
    [InlineData(10, 300_000)]
    public void A_call_with_other_large_fields_does_not_keep_its_message_alive(int valueSize, int keySize)
    {
        TxnRequest update = UpdateOf(valueSize);
        update.Success[0].RequestPut.Key = ByteString.CopyFrom(Enumerable.Repeat((byte)'k', keySize).ToArray());
        byte[] message = update.ToByteArray();

        var parsed = ZeroCopyRequestParser.ParseCall<TxnRequest>(message);
        Array.Clear(message);

        Assert.Equal(update, parsed);
    }

    [Fact]
    public void A_damaged_call_has_the_same_outcome_as_with_the_library()
    {
        byte[] intact = UpdateOf(valueSize: 5000, fill: 0).ToByteArray();
        foreach (int index in Enumerable.Range(0, intact.Length).Where(index => intact[index] != 0))
        {
            for (int damage = 0; damage <= byte.MaxValue; damage++)
            {
                byte[] message = [.. intact];
                message[index] = (byte)damage;

                Assert.Equal(Outcome(() => TxnRequest.Parser.ParseFrom(message.AsSpan())),
                    Outcome(() => ZeroCopyRequestParser.ParseCall<TxnRequest>(message)));
            }
        }
    }

    /// <summary>Returns the transaction with which Kubernetes updates an object.</summary>
    private static TxnRequest UpdateOf(int valueSize, byte fill = 1)
    {
        var put = new PutRequest(s_put) { Value = ByteString.CopyFrom(Enumerable.Repeat(fill, valueSize).ToArray()) };
        return new TxnRequest
        {
            Compare = { new Compare { Key = put.Key, Target = Compare.Types.CompareTarget.Mod, ModRevision = 2 } },
            Success = { new RequestOp { RequestPut = put } },
            Failure = { new RequestOp { RequestRange = new() { Key = put.Key } } },
        };
    }

    private static T? Outcome<T>(Func<T> parse)
        where T : class
    {
        try
        {
            return parse();
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
