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

    private static InternalRaftRequest? Outcome(Func<InternalRaftRequest> parse)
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
