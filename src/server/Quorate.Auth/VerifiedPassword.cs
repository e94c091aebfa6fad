using System.ComponentModel;

namespace Quorate.Auth;

/// <summary>The result of a successful password check.</summary>
/// <param name="Revision">The auth revision at the time of the check.</param>
/// <param name="Hash">The hash that the password matched.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record VerifiedPassword(ulong Revision, string Hash);
