namespace Quorate.Auth.Errors;

/// <summary>An auth error without a status code of its own. Clients receive its message with the code Unknown.</summary>
internal sealed class AuthException(string message) : Exception(message);
