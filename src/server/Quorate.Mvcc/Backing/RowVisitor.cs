namespace Quorate.Mvcc.Backing;

/// <summary>Handles one row of the history. Returns false to stop the enumeration.</summary>
internal delegate bool RowVisitor(long main, long sub, bool isTombstone, ReadOnlySpan<byte> value);
