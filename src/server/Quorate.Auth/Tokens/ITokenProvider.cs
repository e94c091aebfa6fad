namespace Quorate.Auth.Tokens;

/// <summary>Creates and checks the tokens of one type.</summary>
internal interface ITokenProvider
{
    /// <summary>
    /// Returns the random part of a new token, which goes into the login's log entry; empty if tokens are not replicated.
    /// </summary>
    string NewPrefix();

    /// <summary>Returns the token for a login whose log entry is applied.</summary>
    string Assign(string user, string prefix, ulong index, ulong revision);

    /// <summary>Returns the user of a token; null if the token is not valid.</summary>
    (string User, ulong Revision)? Resolve(string token, ulong currentRevision);

    /// <summary>Returns the log index that must be applied before a token can be known; 0 for none.</summary>
    ulong IndexOf(string token);

    void Forget(string user);

    void ForgetAll();
}
