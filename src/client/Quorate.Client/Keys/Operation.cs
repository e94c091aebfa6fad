using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>An operation in a transaction.</summary>
public sealed class Operation
{
    private Operation(RequestOp wire) => Wire = wire;

    internal RequestOp Wire { get; }

    internal bool IsRead => Wire.RequestCase == RequestOp.RequestOneofCase.RequestRange
        || (Wire.RequestTxn is { } inner && inner.Success.Concat(inner.Failure).All(step => new Operation(step).IsRead));

    /// <summary>Puts a value.</summary>
    /// <param name="lease">The lease to attach the key to; 0 for none.</param>
    /// <param name="withPrevious">Whether the result includes the previous pair.</param>
    public static Operation Put(EtcdBytes key, EtcdBytes value, long lease = 0, bool withPrevious = false) => new(new RequestOp
    {
        RequestPut = new PutRequest { Key = key.Wire, Value = value.Wire, Lease = lease, PrevKv = withPrevious },
    });

    /// <summary>Reads a key or a range.</summary>
    public static Operation Get(KeyRange range, RangeOptions? options = null) =>
        new(new RequestOp { RequestRange = (options ?? new RangeOptions()).ToRequest(range) });

    /// <summary>Deletes a key or a range.</summary>
    /// <param name="withPrevious">Whether the result includes the deleted pairs.</param>
    public static Operation Delete(KeyRange range, bool withPrevious = false) => new(new RequestOp
    {
        RequestDeleteRange = new DeleteRangeRequest { Key = range.Key, RangeEnd = range.End, PrevKv = withPrevious },
    });

    /// <summary>Runs another transaction inside this one.</summary>
    public static Operation Nested(EtcdTransaction transaction) => new(new RequestOp { RequestTxn = transaction.ToRequest() });
}
