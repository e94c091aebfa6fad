using System.ComponentModel;

namespace Quorate.Auth;

/// <summary>An authenticated user, and the revision of the auth data with which the token was checked (spec 03 §6.6).</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record AuthInfo(string Username, ulong Revision);
