namespace Quorate.Mvcc.Leasing;

/// <summary>A lease cannot be renewed on this member, because it is not the leader.</summary>
internal sealed class NotPrimaryException() : Exception("not a primary lessor");
