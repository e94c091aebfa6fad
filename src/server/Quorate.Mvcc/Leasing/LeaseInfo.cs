namespace Quorate.Mvcc.Leasing;

/// <summary>The state of a lease at a moment.</summary>
/// <param name="GrantedTtl">The granted time to live in seconds.</param>
/// <param name="RemainingTtl">
/// The remaining time in whole seconds, without the fraction. It is 0 or less if the lease has expired but is not yet revoked. It
/// is <c>long.MaxValue</c> on a member that is not the leader, because only the leader measures expiry.
/// </param>
internal sealed record LeaseInfo(long Id, long GrantedTtl, long RemainingTtl, IReadOnlyList<byte[]> Keys);
