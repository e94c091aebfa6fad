using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.Protocol;
using Quorate.Protocol.Wire;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Tests.Members;

/// <summary>A member that refused or misread an unknown field of an entry would differ from the members of etcd.</summary>
public sealed class UnknownFieldsInEntriesTests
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

        AssertKeyIs1AndValueIs2(put, transactions);
    }

    /// <summary>The lower 32 bits of these tags are those of the key, the value, the lease, and no valid field.</summary>
    [Theory]
    [InlineData("8a80808010" + "0109", 0)]
    [InlineData("9280808010" + "0109", 0)]
    [InlineData("9280808010" + "0109", 1)]
    [InlineData("9280808010" + "0109", 120)]
    [InlineData("9880808010" + "09", 0)]
    [InlineData("8080808010" + "00", 0)]
    public void A_field_whose_tag_has_more_than_32_bits_is_ignored(string field, int transactions) =>
        AssertKeyIs1AndValueIs2([.. Field(1, [1]), .. Field(2, [2]), .. Convert.FromHexString(field)], transactions);

    [Fact]
    public void A_value_that_looks_like_such_a_field_is_kept()
    {
        byte[] field = Convert.FromHexString("9280808010" + "0109");
        byte[] entry = Field(InternalRaftRequest.PutFieldNumber, [.. Field(2, field), .. field]);

        Assert.Equal(field, EntryPayload.Parse(entry)?.Put.Value.ToByteArray());
    }

    [Fact]
    public void An_entry_with_a_group_that_never_ends_is_malformed() =>
        Assert.Null(EntryPayload.Parse(Field(InternalRaftRequest.PutFieldNumber, [.. Field(1, [1]), Start, Start, End])));

    [Fact]
    public void No_message_of_an_entry_uses_the_field_that_replaces_erased_ones()
    {
        List<MessageDescriptor> types = [InternalRaftRequest.Descriptor];
        for (int index = 0; index < types.Count; index++)
        {
            Assert.Null(types[index].FindFieldByNumber(UnknownFieldEraser.UnusedField));
            types.AddRange([.. types[index].Fields.InDeclarationOrder().Where(field => field.FieldType == FieldType.Message)
                .Select(field => field.MessageType).Except(types)]);
        }
    }

    [Theory]
    [InlineData("ff")]
    [InlineData("22017b")]
    public void A_member_reports_a_skipped_entry_across_restarts_until_its_record_is_deleted(string entry)
    {
        var cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember follower = cluster.Machines.First(machine => machine != cluster.Leader);
        bool Reports() => follower.Running.Verdict.Concerns
            .Any(concern => concern.Kind == ConcernKind.EntrySkipped && concern.MemberId == follower.Running.Id);

        cluster.Carry(follower, new Message
        {
            Type = MessageType.Prop,
            From = follower.Running.Id,
            To = cluster.Leader.Running.Id,
            Entries = [new Entry(0, 0, EntryType.Normal, Convert.FromHexString(entry))],
        });
        cluster.Put(follower, "k", "still served");
        Assert.True(Reports());

        follower.Stop();
        follower.Start();
        Assert.True(Reports());

        follower.Running.Options.Record.SkippedEntry.Delete();
        Assert.False(Reports());
    }

    private static void AssertKeyIs1AndValueIs2(byte[] put, int transactions)
    {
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
        Assert.Equal((ByteString.CopyFrom(1), ByteString.CopyFrom(2), 0L), (parsed.Key, parsed.Value, parsed.Lease));

        static PutRequest PutIn(TxnRequest txn) => txn.Success[0].RequestPut ?? PutIn(txn.Success[0].RequestTxn);
    }

    private static byte[] Field(int number, byte[] content)
    {
        byte[] prefix = new byte[WireFieldWriter.MaxField];
        int length = WireFieldWriter.Prefix(prefix, (byte)WireFormat.MakeTag(number, WireFormat.WireType.LengthDelimited),
            content.Length);
        return [.. prefix[..length], .. content];
    }
}
