using System.Net;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Quorate.Fairness;

namespace Quorate.Http.Callers;

/// <summary>
/// Decides which account a call is charged to, however the call arrived: that of its verified user, else that of its
/// certificate, else that of its connection. While logins are required, all calls without a user or a certificate share one
/// account, so that many connections cannot crowd out a user. This grants no permissions. It is thread-safe.
/// </summary>
internal sealed class AccountFinder(Accounts accounts)
{
    /// <summary>
    /// The headers in which gRPC and the JSON gateway pass an authentication token. If a request has several of them, the first
    /// in this list is used.
    /// </summary>
    public static readonly string[] TokenHeaders =
        ["token", "grpc-metadata-token", "grpc-metadata-authorization", "authorization"];

    public Accounts Accounts => accounts;

    public OpenConnections Open { get; } = new();

    /// <summary>The account of all callers without an identity while <see cref="RequiresLogin"/> returns true.</summary>
    public Account Anonymous { get; } = accounts.Create();

    /// <summary>Returns whether authentication is on. It must not block.</summary>
    public Func<bool> RequiresLogin { get; init; } = () => false;

    /// <summary>Returns the user for the value of a token header; null if the token is not valid. It must not block.</summary>
    public Func<string, string?> UserOfToken { get; init; } = _ => null;

    /// <summary>Returns the user that a certificate stands for; null if certificates do not identify users.</summary>
    public Func<CallerStanding, string?> UserOfCertificate { get; init; } = _ => null;

    /// <summary>Returns the name under which the holder of a certificate appears in records of calls.</summary>
    public Func<CallerStanding, string> NameOfCertificate { get; init; } = _ => "";

    /// <summary>Creates the object that finds the accounts for the calls of a new connection.</summary>
    /// <param name="verified">Null if the client has no certificate.</param>
    /// <param name="countWaiting">
    /// Called with 1 when a call begins to wait for admission, and with -1 afterwards; may be null.
    /// </param>
    public ConnectionAccounts Connect(VerifiedCaller? verified, Action<int>? countWaiting, EndPoint? remote = null,
        ConnectionHeapBytes? footprint = null)
    {
        Account? certified = verified is null
            ? null
            : accounts.Of(UserOfCertificate(verified.Standing) ?? $"certificate {verified.ClientCertificate?.Thumbprint}");
        var caller = new Caller(verified is null ? "" : NameOfCertificate(verified.Standing), remote) { Footprint = footprint };
        return new ConnectionAccounts(this, certified, countWaiting, caller);
    }

    /// <summary>Returns the memory count, and with it the account, to which a request that ASP.NET handles is charged.</summary>
    public ConnectionCallMemory ChargesOf(HttpContext http)
    {
        string? token = null;
        foreach (string name in TokenHeaders)
        {
            token ??= http.Request.Headers[name] is [{ } first, ..] ? first : null;
        }

        return ConnectionOf(http).ChargesOf(token);
    }

    private ConnectionAccounts Connect(HttpContext http) => Connect(VerifiedCaller.Of(http.Features), countWaiting: null,
        http.Connection.RemoteIpAddress is { } address ? new IPEndPoint(address, http.Connection.RemotePort) : null,
        http.Features.Get<ConnectionHeapBytes>());

    private ConnectionAccounts Track(ConnectionAccounts connection, IConnectionCompleteFeature? end)
    {
        if (end is not null)
        {
            Open.Add(connection);
            end.OnCompleted(_ =>
            {
                Open.Remove(connection);
                return Task.CompletedTask;
            }, this);
        }

        return connection;
    }

    private ConnectionAccounts ConnectionOf(HttpContext http)
    {
        if (http.Features.Get<ConnectionAccounts>() is { } known)
        {
            return known;
        }

        if (http.Features.Get<IConnectionItemsFeature>()?.Items is not { } items)
        {
            return Connect(http);
        }

        // Lock the items, because the streams of one of Kestrel's HTTP/2 connections arrive on several threads.
        lock (items)
        {
            if (!items.TryGetValue(this, out object? connection))
            {
                items[this] = connection = Track(Connect(http), http.Features.Get<IConnectionCompleteFeature>());
            }

            return (ConnectionAccounts)connection!;
        }
    }
}
