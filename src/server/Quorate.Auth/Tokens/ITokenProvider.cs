namespace Quorate.Auth.Tokens;

/// <summary>Creates and checks the tokens of one type.</summary>
internal interface ITokenProvider
{
    /// <summary>
    /// Returns the random part of a new simple token, which goes into the login's log entry so that all members derive the same
    /// token. It is empty for a JWT.
    /// </summary>
    string NewPrefix();

    /// <summary>Creates the token for a login. It is called when the login's log entry is applied.</summary>
    string Assign(string user, string prefix, ulong index, ulong revision);

    /// <summary>
    /// Returns the user of a token and an auth revision: the one in a JWT, or the current one for a simple token. Returns null if
    /// the token is not valid.
    /// </summary>
    (string User, ulong Revision)? Resolve(string token, ulong currentRevision);

    /// <summary>
    /// Returns the log index in a simple token, which is that of its login or of the entry before. Returns 0 for a token that
    /// contains no index.
    /// </summary>
    ulong IndexOf(string token);

    void Forget(string user);

    void ForgetAll();
}
