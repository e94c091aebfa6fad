using System.Collections.Concurrent;
using Quorate.Fairness;

namespace Quorate.Http.Callers;

/// <summary>
/// Lists the open connections of a server's clients, and their running calls. An HTTP/2 connection enumerates its streams only
/// when it is asked, so a gRPC call has no cost of registering here. It is thread-safe.
/// </summary>
internal sealed class OpenConnections
{
    private readonly ConcurrentDictionary<ConnectionAccounts, Func<ClientCall[]>?> _connections = [];
    private readonly ConcurrentDictionary<ClientCall, bool> _otherCalls = [];

    /// <summary>The caller of each connection.</summary>
    public IEnumerable<Caller> Callers => _connections.Select(each => each.Key.Caller);

    public IEnumerable<ClientCall> Calls =>
        _connections.SelectMany(each => each.Value?.Invoke() ?? []).Concat(_otherCalls.Select(each => each.Key));

    public void Add(ConnectionAccounts connection, Func<ClientCall[]>? listCalls = null) => _connections[connection] = listCalls;

    public void Remove(ConnectionAccounts connection) => _connections.TryRemove(connection, out _);

    /// <summary>Adds a call that its connection does not list, because ASP.NET handles it.</summary>
    public void Add(ClientCall call) => _otherCalls[call] = true;

    public void Remove(ClientCall call) => _otherCalls.TryRemove(call, out _);
}
