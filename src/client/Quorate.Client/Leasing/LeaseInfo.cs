namespace Quorate.Client;

/// <summary>The state of a lease.</summary>
/// <param name="GrantedTtl">The time to live after a renewal.</param>
/// <param name="Remaining">The time until the lease expires.</param>
/// <param name="Keys">The keys that are attached to the lease, if they were requested.</param>
public sealed record LeaseInfo(long Id, TimeSpan GrantedTtl, TimeSpan Remaining, IReadOnlyList<EtcdBytes> Keys);
