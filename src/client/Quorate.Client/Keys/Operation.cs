using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>An operation in a transaction.</summary>
public sealed class Operation : IEquatable<Operation>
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

    /// <summary>
    /// Changes the value of a key and keeps its lease (etcd's IgnoreLease). The transaction fails if the key does not exist.
    /// </summary>
    /// <param name="withPrevious">Whether the result includes the previous pair.</param>
    public static Operation ChangeValue(EtcdBytes key, EtcdBytes value, bool withPrevious = false) => new(new RequestOp
    {
        RequestPut = new PutRequest { Key = key.Wire, Value = value.Wire, IgnoreLease = true, PrevKv = withPrevious },
    });

    /// <summary>
    /// Changes the lease of a key and keeps its value (etcd's IgnoreValue). The transaction fails if the key does not exist.
    /// </summary>
    /// <param name="lease">The lease to attach the key to; 0 for none.</param>
    /// <param name="withPrevious">Whether the result includes the previous pair.</param>
    public static Operation ChangeLease(EtcdBytes key, long lease, bool withPrevious = false) => new(new RequestOp
    {
        RequestPut = new PutRequest { Key = key.Wire, Lease = lease, IgnoreValue = true, PrevKv = withPrevious },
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

    /// <summary>Two operations are equal if they make the same request.</summary>
    public bool Equals(Operation? other) => Wire.Equals(other?.Wire);

    public override bool Equals(object? obj) => Equals(obj as Operation);

    public override int GetHashCode() => Wire.GetHashCode();

    /// <summary>Returns text such as "put k". It omits values, which may be secret.</summary>
    public override string ToString() => Wire switch
    {
        { RequestPut: { } put } => $"put {EtcdBytes.Of(put.Key)}",
        { RequestRange: { } read } => $"get {new KeyRange(read.Key, read.RangeEnd)}",
        { RequestDeleteRange: { } deletion } => $"delete {new KeyRange(deletion.Key, deletion.RangeEnd)}",
        _ => "nested transaction",
    };
}
