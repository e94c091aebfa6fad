using System.ComponentModel;

namespace Quorate.Auth;

/// <summary>An auth error without a status code of its own. Clients receive its message with the code Unknown.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class AuthException(string message) : Exception(message);
