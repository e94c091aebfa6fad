namespace Quorate.Mvcc.Backing;

/// <summary>The decoded fields of a row (mvccpb.KeyValue).</summary>
internal ref struct RowParts
{
    public ReadOnlySpan<byte> Key;
    public ReadOnlySpan<byte> Value;
    public long Created;
    public long Modified;
    public long Version;
    public long Lease;
}
