using System.ComponentModel;

namespace Quorate.Mvcc.Leasing;

/// <summary>A lease cannot be renewed on this member, because it is not the leader.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class NotPrimaryException() : Exception("not a primary lessor");
