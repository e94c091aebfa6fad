using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// Generates random KV requests with every option, including invalid ones. It uses few keys, so that requests overlap.
/// </summary>
internal sealed class RandomKeys(Random random, State state)
{
    private const int MaxDepth = 2;

    private static readonly string[] s_keys = ["a", "b", "c", "ca", "cb", "d", "e", "\0", "\u007f"];

    public ByteString Key() => random.Next(60) == 0 ? ByteString.Empty
        : ByteString.CopyFromUtf8(s_keys[random.Next(s_keys.Length)]);

    /// <summary>A random range end: none, open-ended, or any key, even one before the start.</summary>
    public ByteString End(ByteString key)
    {
        ByteString end = random.Next(8) switch
        {
            < 3 => ByteString.Empty,
            3 => ByteString.CopyFrom(0),
            4 => ByteString.CopyFromUtf8("d"),
            _ => ByteString.CopyFromUtf8(s_keys[random.Next(s_keys.Length)]),
        };
        bool isEmpty = key.Span.SequenceCompareTo(end.Span) >= 0 && end.Span is not [0];
        return isEmpty && state.DisagreesOnEmptyRanges ? ByteString.Empty : end;
    }

    /// <summary>
    /// A random revision: usually 0, otherwise near the current revision, near the compacted revision, or between them.
    /// </summary>
    public long Revision() => random.Next(12) switch
    {
        < 6 => 0,
        6 => state.Revision + random.Next(-1, 3),
        7 => Math.Max(state.Compacted, 0) + random.Next(-2, 3),
        8 => random.Next(20) == 0 ? -1 : 0,
        _ => random.NextInt64(Math.Max(state.Compacted, 1), state.Revision + 1),
    };

    public RangeRequest Range()
    {
        ByteString key = Key();
        return new RangeRequest
        {
            Key = key,
            RangeEnd = End(key),
            Limit = random.Next(4) == 0 ? random.Next(-1, 5) : 0,
            Revision = Revision(),
            SortOrder = (RangeRequest.Types.SortOrder)random.Next(3),
            SortTarget = (RangeRequest.Types.SortTarget)random.Next(5),
            Serializable = random.Next(3) == 0,
            CountOnly = random.Next(12) == 0,
            KeysOnly = random.Next(3) == 0,
            MinModRevision = Bound(),
            MaxModRevision = Bound(),
            MinCreateRevision = Bound(),
            MaxCreateRevision = Bound(),
        };
    }

    public PutRequest Put()
    {
        var put = new PutRequest { Key = Key(), PrevKv = random.Next(3) == 0, IgnoreLease = random.Next(12) == 0 };
        put.IgnoreValue = random.Next(12) == 0;
        put.Value = put.IgnoreValue && random.Next(6) != 0 ? ByteString.Empty : Value();
        put.Lease = (put.IgnoreLease && random.Next(6) != 0) || random.Next(3) != 0 ? 0 : state.Lease(random);
        return put;
    }

    public DeleteRangeRequest Delete()
    {
        ByteString key = Key();
        return new DeleteRangeRequest { Key = key, RangeEnd = End(key), PrevKv = random.Next(2) == 0 };
    }

    /// <param name="mayNest">
    /// Whether the transaction may use nested transactions, prev_kv and leases. etcd 3.5.16 does not check permissions for these
    /// three features inside a transaction.
    /// </param>
    public TxnRequest Txn(bool mayNest, int depth = 0)
    {
        var txn = new TxnRequest();
        for (int count = random.Next(3); count > 0; count--)
        {
            txn.Compare.Add(Comparison());
        }

        Fill(txn.Success, mayNest, depth);
        Fill(txn.Failure, mayNest, depth);
        return txn;
    }

    private void Fill(ICollection<RequestOp> branch, bool mayNest, int depth)
    {
        for (int count = random.Next(4); count > 0; count--)
        {
            branch.Add(random.Next(mayNest && depth < MaxDepth ? 9 : 7) switch
            {
                < 3 => new RequestOp { RequestPut = PutInTxn(mayNest) },
                < 5 => new RequestOp { RequestRange = Range() },
                5 => new RequestOp { RequestDeleteRange = DeleteInTxn(mayNest) },
                6 => random.Next(40) == 0 ? new RequestOp() : new RequestOp { RequestRange = Range() },
                _ => new RequestOp { RequestTxn = Txn(mayNest, depth + 1) },
            });
        }
    }

    private PutRequest PutInTxn(bool isFree)
    {
        PutRequest put = Put();
        put.PrevKv &= isFree;
        put.Lease = isFree ? put.Lease : 0;
        return put;
    }

    private DeleteRangeRequest DeleteInTxn(bool isFree)
    {
        DeleteRangeRequest delete = Delete();
        delete.PrevKv &= isFree;
        return delete;
    }

    private Compare Comparison()
    {
        ByteString key = Key();
        var compare = new Compare
        {
            Key = key,
            RangeEnd = random.Next(4) == 0 ? End(key) : ByteString.Empty,
            Result = (Compare.Types.CompareResult)Choice(4),
            Target = (Compare.Types.CompareTarget)Choice(5),
        };
        switch (random.Next(8) == 0 ? random.Next(5) : (int)compare.Target)
        {
            case 0:
                compare.Version = random.Next(4);
                break;
            case 1:
                compare.CreateRevision = Bound();
                break;
            case 2:
                compare.ModRevision = Bound();
                break;
            case 3:
                compare.Value = Value();
                break;
            default:
                compare.Lease = state.Lease(random);
                break;
        }

        return compare;
    }

    /// <summary>Returns a random number for an enum field of a request. Rarely, the number is outside the enum's range.</summary>
    public int Choice(int values) => random.Next(30) == 0 ? (random.Next(2) * (values + 1)) - 1 : random.Next(values);

    private long Bound() => random.Next(8) == 0 ? random.NextInt64(state.Revision + 2) : 0;

    private ByteString Value() => ByteString.CopyFromUtf8(random.Next(4) == 0 ? ""
        : new string((char)('p' + random.Next(4)), random.Next(1, 9)));
}
