namespace Quorate.Mvcc.Leasing;

/// <summary>A lease cannot be renewed on this member, because it is not the leader.</summary>
public sealed class NotPrimaryException() : Exception("not a primary lessor");
