using Google.Protobuf;
using Quorate.Fuzzing.Engine;
using Quorate.Protocol;
using Quorate.Protocol.Wire;
using Quorate.Raft.Messages;
using Quorate.Replication.Applying;
using Quorate.Replication.Membership;

namespace Quorate.Fuzzing.Targets;

/// <summary>Compares all code that reads single fields of an encoded request with the generated parser.</summary>
internal sealed class EntryTarget : Target
{
    public override string Name => "entry";

    /// <summary>A group, fixed-size fields, a header, an empty range end, and a put with a wide tag.</summary>
    public override IReadOnlyList<byte[]> Words { get; } =
        [.. "7b08017c 7d01020304 790102030405060708 a2060418010807 1200 a28080801000".Split(' ').Select(Convert.FromHexString)];

    public override IEnumerable<byte[]> Samples()
    {
        var large = new PutRequest { Key = ByteString.CopyFrom(1), Value = ByteString.CopyFrom(new byte[4096]) };
        var single = new DeleteRangeRequest { Key = large.Key };
        InternalRaftRequest[] requests =
        [
            .. new RequestTarget().Samples().Select(InternalRaftRequest.Parser.ParseFrom),
            new() { Put = large }, new() { Txn = new() { Success = { new RequestOp { RequestPut = large } } } },
            new() { Txn = new() { Failure = { new RequestOp { RequestDeleteRange = single } } } },
            new() { ClusterVersionSet = new() { Ver = "3.6.0" } }, new() { ClusterMemberAttrSet = new() { MemberID = 1 } },
        ];
        Array.ForEach(requests, request => request.Header = new RequestHeader { ID = 5, Username = "u" });
        return requests.Concat<IMessage>(requests.Select(request => request.Txn).OfType<TxnRequest>())
            .Select(message => message.ToByteArray());
    }

    public override string Run(byte[] input)
    {
        int parts = TxnPartCounter.Count(input);
        if (Try(() => TxnRequest.Parser.ParseFrom(input)) is { } txn)
        {
            bool isCanonical = input.SequenceEqual(TxnRequest.Parser.WithDiscardUnknownFields(true)
                .ParseFrom(input).ToByteArray());
            Expect(isCanonical ? parts == PartsOf(txn) : parts >= PartsOf(txn), "the parts of a transaction are miscounted");
        }

        Expect(Equals(Try(() => InternalRaftRequest.Parser.ParseFrom(input)), Try(() => ZeroCopyRequestParser.Parse(input))),
            "parsing without copies gives another request");

        bool hasId = EntryPayload.TryReadId(input, out ulong id, out bool isV2);
        bool isQuick = InlineApplyPolicy.AreQuick([new Entry(1, 1, EntryType.Normal, input)]);
        InternalRaftRequest? membership = isV2 ? null : EntryPayload.ReadMembership(input);
        if (isV2 || EntryPayload.Parse(input) is not { } request)
        {
            return $"{hasId} {isV2} {isQuick}";
        }

        Expect(hasId && id == (request.Header?.ID ?? request.ID), "the id is misread");
        Expect(request is { ClusterVersionSet: null, ClusterMemberAttrSet: null, DowngradeInfoSet: null }
            || request.Equals(membership), "a change of the membership is missed");
        Expect(!isQuick || HasSingleKeys(request), "a request on a range counts as quick");
        return $"{isQuick} {membership is null} {request.Put is null} {(request.Txn is null ? -1 : PartsOf(request.Txn))}";
    }

    private static int PartsOf(TxnRequest txn) => txn.Compare.Count
        + txn.Success.Concat(txn.Failure).Sum(operation => 1 + (operation.RequestTxn is { } inner ? PartsOf(inner) : 0));

    private static bool HasSingleKeys(InternalRaftRequest request) =>
        request is { Range: null, DeleteRange: null, Compaction: null, LeaseRevoke: null } && (request.Txn ?? new()) is var txn
        && txn.Compare.All(compare => compare.RangeEnd.IsEmpty) && txn.Success.Concat(txn.Failure).All(each =>
            each.RequestTxn is null && (each.RequestRange?.RangeEnd ?? each.RequestDeleteRange?.RangeEnd)?.IsEmpty != false);

    private static T? Try<T>(Func<T> parse)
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
