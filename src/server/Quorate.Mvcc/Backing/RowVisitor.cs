using System.ComponentModel;

namespace Quorate.Mvcc.Backing;

/// <summary>Handles one row of the history. Returns false to stop the enumeration.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public delegate bool RowVisitor(long main, long sub, bool isTombstone, ReadOnlySpan<byte> value);
