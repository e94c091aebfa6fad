using Quorate.Fairness;

namespace Quorate.Http.Callers;

/// <summary>The accounts of the calls of one connection, and the memory that they hold on it. It is thread-safe.</summary>
/// <param name="certified">The account of the connection's certificate; null if it has none.</param>
/// <param name="countWaiting">
/// Called with 1 when a call begins to wait for admission, and with -1 afterwards; may be null.
/// </param>
/// <param name="caller">Who makes the calls that have no valid token.</param>
internal sealed class ConnectionAccounts(AccountFinder finder, Account? certified, Action<int>? countWaiting, Caller caller)
{
    private readonly ConnectionCallMemory _own = (certified ?? finder.Accounts.Create()).StartCharges(countWaiting, caller);
    private readonly ConnectionCallMemory? _anonymous =
        certified is null ? finder.Anonymous.StartCharges(countWaiting, caller) : null;
    private readonly Dictionary<string, ConnectionCallMemory> _users = [];

    /// <summary>
    /// The latest valid token, with the memory count of its user on this connection. It is cached because most connections use
    /// the same token for many calls.
    /// </summary>
    private Login? _latest;

    /// <summary>The account for calls without a valid token, and for the connection's own buffers.</summary>
    public Account Own => WithoutToken.Account;

    /// <summary>
    /// The user that has last presented a valid token on this connection. If there is none, it is the caller that has opened the
    /// connection.
    /// </summary>
    public Caller Caller => _latest?.Charges.Caller ?? _own.Caller;

    private ConnectionCallMemory WithoutToken => _anonymous is not null && finder.RequiresLogin() ? _anonymous : _own;

    /// <summary>Returns the memory count, and with it the account, to which a call is charged.</summary>
    /// <param name="token">The value of the call's token header; null if it has none.</param>
    public ConnectionCallMemory ChargesOf(string? token)
    {
        if (token is null)
        {
            return WithoutToken;
        }

        if (_latest is { } latest && latest.Token == token)
        {
            return latest.Charges;
        }

        if (finder.UserOfToken(token) is not { } user)
        {
            return WithoutToken;
        }

        lock (_users)
        {
            if (!_users.TryGetValue(user, out ConnectionCallMemory? charges))
            {
                _users[user] = charges = finder.Accounts.Of(user).StartCharges(countWaiting, caller.As(user));
            }

            _latest = new Login(token, charges);
            return charges;
        }
    }

    private sealed record Login(string Token, ConnectionCallMemory Charges);
}
