using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Proxy.Api;

namespace Quorate.Proxy.Tests;

public sealed class EncodedKvResponsesTests
{
    [Fact]
    public void The_prefix_is_removed_from_every_key_of_a_nested_transaction_and_from_no_value()
    {
        byte[] message = TxnOf("team/", depth: 2).ToByteArray();

        int length = EncodedKvResponses.RemovePrefix(message, typeof(TxnResponse), "team/"u8);

        Assert.Equal(TxnOf("", depth: 2), TxnResponse.Parser.ParseFrom(message, 0, length));
    }

    [Fact]
    public void The_header_is_read_without_the_rest() => Assert.Equal(new TxnResponse { Header = new() { Revision = 7 } },
        TxnResponse.Parser.ParseFrom(EncodedKvResponses.HeaderOf(TxnOf("", depth: 0).ToByteArray())));

    [Fact]
    public void A_truncated_response_is_refused() => Assert.Throws<InvalidDataException>(() =>
        EncodedKvResponses.RemovePrefix(TxnOf("a", depth: 0).ToByteArray().AsSpan(..^1), typeof(TxnResponse), "a"u8));

    /// <summary>The lengths of the keys cross 128, where their encoding takes another byte.</summary>
    private static TxnResponse TxnOf(string prefix, int depth)
    {
        KeyValue[] pairs = [.. Enumerable.Range(0, 140).Select(length => new KeyValue
        {
            Key = ByteString.CopyFromUtf8(prefix + new string('k', length)),
            Value = ByteString.CopyFromUtf8("team/value"),
            Lease = -length,
        })];
        return new TxnResponse
        {
            Header = new() { Revision = 7 },
            Succeeded = true,
            Responses =
            {
                new ResponseOp { ResponseRange = new() { Kvs = { pairs }, More = true, Count = 1000 } },
                new ResponseOp { ResponsePut = new() { PrevKv = pairs[1] } },
                new ResponseOp { ResponseDeleteRange = new() { Deleted = 140, PrevKvs = { pairs } } },
                new ResponseOp { ResponseTxn = depth > 0 ? TxnOf(prefix, depth - 1) : new() },
            },
        };
    }
}
