namespace Quorate.Auth;

/// <summary>The result of a successful password check.</summary>
/// <param name="Revision">The auth revision at the time of the check.</param>
/// <param name="Hash">The hash that the password matched.</param>
public sealed record VerifiedPassword(ulong Revision, string Hash);
