namespace Quorate.Client;

/// <summary>A limit on a user or on a prefix of keys, and how much of it is used.</summary>
/// <param name="Subject">The name of the user, or the prefix.</param>
/// <param name="Used">The current usage, as the member that answered sees it.</param>
/// <param name="Refusals">The requests that this member has refused because of the limit since it started.</param>
public sealed record LimitInfo(LimitKind Kind, EtcdBytes Subject, long Max, long Used, long Refusals);
