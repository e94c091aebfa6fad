using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.Protocol;
using Quorate.Protocol.Wire;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Tests.Members;

/// <summary>A member that could not parse an entry because of its unknown groups would skip a write that others apply.</summary>
public sealed class GroupsInEntriesTests
{
    private const byte Start = 0x7b;
    private const byte End = 0x7c;
    private const byte EndOfAnotherField = 0x74;

    [Theory]
    [InlineData(100, End, 0)]
    [InlineData(100_000, End, 0)]
    [InlineData(5000, End, 120)]
    [InlineData(1, EndOfAnotherField, 0)]
    [InlineData(3, EndOfAnotherField, 2)]
    [InlineData(4, EndOfAnotherField, 2)]
    public void A_put_is_read_whatever_groups_it_contains(int groups, byte end, int transactions)
    {
        byte[] put = [.. Field(1, [1]), .. Enumerable.Repeat(Start, groups), .. Enumerable.Repeat(end, groups), .. Field(2, [2])];
        byte[] txn = Field(TxnRequest.SuccessFieldNumber, Field(RequestOp.RequestPutFieldNumber, put));
        for (int level = 1; level < transactions; level++)
        {
            txn = Field(TxnRequest.SuccessFieldNumber, Field(RequestOp.RequestTxnFieldNumber, txn));
        }

        InternalRaftRequest? request = EntryPayload.Parse(transactions == 0
            ? Field(InternalRaftRequest.PutFieldNumber, put)
            : Field(InternalRaftRequest.TxnFieldNumber, txn));

        Assert.NotNull(request);
        PutRequest parsed = request.Put ?? PutIn(request.Txn);
        Assert.Equal((ByteString.CopyFrom(1), ByteString.CopyFrom(2)), (parsed.Key, parsed.Value));

        static PutRequest PutIn(TxnRequest txn) => txn.Success[0].RequestPut ?? PutIn(txn.Success[0].RequestTxn);
    }

    [Fact]
    public void An_entry_with_a_group_that_never_ends_is_malformed() =>
        Assert.Null(EntryPayload.Parse(Field(InternalRaftRequest.PutFieldNumber, [.. Field(1, [1]), Start, Start, End])));

    [Fact]
    public void No_message_of_an_entry_uses_the_field_that_replaces_groups()
    {
        List<MessageDescriptor> types = [InternalRaftRequest.Descriptor];
        for (int index = 0; index < types.Count; index++)
        {
            Assert.Null(types[index].FindFieldByNumber(GroupEraser.UnusedField));
            types.AddRange([.. types[index].Fields.InDeclarationOrder().Where(field => field.FieldType == FieldType.Message)
                .Select(field => field.MessageType).Except(types)]);
        }
    }

    private static byte[] Field(int number, byte[] content)
    {
        byte[] prefix = new byte[WireFieldWriter.MaxField];
        int length = WireFieldWriter.Prefix(prefix, (byte)WireFormat.MakeTag(number, WireFormat.WireType.LengthDelimited),
            content.Length);
        return [.. prefix[..length], .. content];
    }
}
