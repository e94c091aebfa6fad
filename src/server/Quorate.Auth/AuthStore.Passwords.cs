using System.Globalization;
using System.Text;
using Google.Protobuf;
using Quorate.Auth.Errors;
using Quorate.Auth.Tokens;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth;

/// <summary>Passwords and tokens (spec 03 §6.3, §6.4).</summary>
internal sealed partial class AuthStore
{
    private const int MaxPasswordBytes = 72;

    private const string NoPasswordUser = "auth: authentication failed, password was given for no password user";

    /// <summary>
    /// Returns the base64 of a password's bcrypt hash, which goes into the log instead of the password. Hashing is slow on
    /// purpose, so the thread that applies log entries must not call this method.
    /// </summary>
    public string HashPassword(string password)
    {
        if (Encoding.UTF8.GetByteCount(password) > MaxPasswordBytes)
        {
            throw new AuthException("bcrypt: password length exceeds 72 bytes");
        }

        return Convert.ToBase64String(Encoding.ASCII.GetBytes(BCrypt.Net.BCrypt.HashPassword(password, _options.BcryptCost)));
    }

    /// <summary>
    /// Returns the base64 of a bcrypt hash for the new password of an existing user. If the password and the bcrypt cost are
    /// unchanged, it returns the stored hash instead of one with a new salt, because a different hash would end the user's
    /// watches.
    /// </summary>
    internal string HashPassword(string name, string password)
    {
        ByteString stored = View.Users.GetValueOrDefault(name)?.Password ?? ByteString.Empty;
        string hash = stored.ToStringUtf8();
        bool hasSameCost = hash.Length == UnmatchableHash.Length && hash[3..7] == UnmatchableHash[3..7];
        return hasSameCost && Encoding.UTF8.GetByteCount(password) <= MaxPasswordBytes && Matches(password, hash)
            ? stored.ToBase64()
            : HashPassword(password);
    }

    /// <summary>Checks the password of a login, and returns the auth revision at which it was correct.</summary>
    internal async Task<ulong> CheckPasswordAsync(string name, string password, CancellationToken cancellation)
    {
        AuthView view = View;
        return await _verifier.VerifyAsync(name, password, HashToMatch(view, name), cancellation).ConfigureAwait(false)
            ? view.Revision
            : throw EtcdErrors.AuthenticationFailed;
    }

    private string HashToMatch(AuthView view, string name)
    {
        if (!view.IsEnabled)
        {
            throw EtcdErrors.AuthNotEnabled;
        }

        User? user = view.Users.GetValueOrDefault(name);
        if (user?.Options?.NoPassword == true)
        {
            throw new AuthException(NoPasswordUser);
        }

        // For an unknown user or an empty stored hash, return a dummy hash, so that the login fails as slowly as one with a wrong
        // password. A quick failure would reveal which users exist.
        return user is { Password.IsEmpty: false } ? user.Password.ToStringUtf8() : UnmatchableHash;
    }

    /// <summary>
    /// A dummy in the format of a bcrypt hash with the configured cost. It matches no password, but a comparison with it takes as
    /// long as one with a real hash of that cost.
    /// </summary>
    internal string UnmatchableHash =>
        string.Create(CultureInfo.InvariantCulture, $"$2a${_options.BcryptCost:00}${new string('.', 53)}");

    /// <summary>
    /// Returns the random part of a new simple token; empty for a JWT. It goes into the log entry of the login, so that every
    /// member derives the same token.
    /// </summary>
    public string NewTokenPrefix() => _tokens.NewPrefix();

    /// <summary>Applies the log entry of a login, and returns its token.</summary>
    /// <param name="index">
    /// The log index that becomes part of a simple token: that of the entry before the login, or of the login itself if the
    /// cluster has members of etcd 3.4 (spec 04 §7.6).
    /// </param>
    public AuthenticateResponse Authenticate(InternalAuthenticateRequest request, ulong index)
    {
        AuthView view = View;
        if (!view.IsEnabled)
        {
            throw EtcdErrors.AuthNotEnabled;
        }

        // The password was checked before the entry was proposed, and the user may have been deleted or replaced since.
        if (view.Users.GetValueOrDefault(request.Name) is null or { Options.NoPassword: true })
        {
            throw EtcdErrors.AuthenticationFailed;
        }

        return new AuthenticateResponse { Token = _tokens.Assign(request.Name, request.SimpleToken, index, view.Revision) };
    }

    /// <summary>Returns the user of a token. Throws an error if the token is unknown, expired or otherwise invalid.</summary>
    public AuthInfo Resolve(string token)
    {
        // Read the view before the token. The applier deletes a revoked simple token before it publishes the view that revokes
        // it, so a token that is still found is valid in this view. In the other order, a revoked token could be paired with a
        // newer view, and pass the permission checks.
        AuthView view = View;
        (string user, ulong revision) = _tokens.Resolve(token, view.Revision) ?? throw EtcdErrors.InvalidAuthToken;
        return _tokens is SimpleTokens ? view.Identify(user) : new AuthInfo(user, revision);
    }

    /// <summary>
    /// Returns the same caller with the current auth revision. Returns null if the caller may have lost its token or any
    /// permission since it was identified.
    /// </summary>
    internal AuthInfo? Renew(AuthInfo? caller) =>
        caller is not null && View is var view && view.Upholds(caller)
            ? caller with { Revision = view.Revision, Basis = view } : null;

    /// <summary>Returns the name of a token's user; null if the token is not valid, or auth is off.</summary>
    public string? UserOfToken(string token) => IsEnabled ? _tokens.Resolve(token, Revision)?.User : null;

    /// <summary>
    /// Returns the log index in a simple token, which is that of its login or of the entry before. A member that has not applied
    /// the login yet does not know the token. Returns 0 for a JWT or a malformed token.
    /// </summary>
    public ulong IndexOfToken(string token) => _tokens.IndexOf(token);

    /// <summary>
    /// Returns the hash to store for a password in a log entry. That is <c>hashed</c>, decoded from base64, or a new hash of the
    /// plain password if <c>hashed</c> is empty. Invalid base64 is refused with the message of etcd 3.5.30, although that message
    /// describes another error.
    /// </summary>
    /// <param name="storesAny">
    /// Whether to hash the plain password instead of refusing invalid base64, like etcd 3.4, which does not know the field with
    /// the hash.
    /// </param>
    private ByteString HashOf(string password, string hashed, bool storesAny)
    {
        if (hashed.Length > 0 && GoBase64.Decode(hashed) is { } hash)
        {
            return hash;
        }

        return hashed.Length == 0 || storesAny
            ? ByteString.CopyFromUtf8(BCrypt.Net.BCrypt.HashPassword(password, _options.BcryptCost))
            : throw new AuthException(NoPasswordUser);
    }

    private static bool Matches(string password, string hash)
    {
        try
        {
            byte[] bytes = Encoding.UTF8.GetBytes(password);
            string counted = bytes.Length > MaxPasswordBytes ? Encoding.UTF8.GetString(bytes, 0, MaxPasswordBytes) : password;
            return hash.Length > 0 && BCrypt.Net.BCrypt.Verify(counted, hash);
        }
        catch (Exception error) when (error is BCrypt.Net.SaltParseException or ArgumentException or FormatException
            or IndexOutOfRangeException)
        {
            // The stored hash is malformed, which is possible because clients can store any bytes as a hash. It matches no
            // password.
            return false;
        }
    }
}
