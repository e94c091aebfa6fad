using Quorate.Client;
using Quorate.Replication.Start.Joining;

namespace Quorate.Server.Hosting.Joining;

/// <summary>
/// Keeps the clients of a joining member between its calls. Each step of joining calls every member, and on a busy host the TLS
/// handshakes for that take longer than the calls may. Thread-safe.
/// </summary>
internal sealed class KeptConnections(TimeProvider time)
{
    /// <summary>A load balancer leads a connection to one member, and a waiting member must meet the others too.</summary>
    private static readonly TimeSpan s_lifetime = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private readonly List<Connection> _idle = [];
    private bool _isClosed;

    /// <summary>Gives each call a connection of its own.</summary>
    public static KeptConnections None { get; } = new(TimeProvider.System) { _isClosed = true };

    /// <summary>
    /// Runs a call on the kept client for an endpoint, or on a new one. It keeps the client only if the call succeeds, so after
    /// any error the next call connects anew, and finds out what is at the endpoint now.
    /// </summary>
    public async Task<T> UseAsync<T>(JoinEndpoint endpoint, Func<EtcdClient> create, Func<EtcdClient, Task<T>> call)
    {
        await CloseAsync(each => time.GetElapsedTime(each.Created) >= s_lifetime).ConfigureAwait(false);
        Connection connection = Take(each => each.Endpoint == endpoint).FirstOrDefault()
            ?? new Connection(endpoint, create(), time.GetTimestamp());
        bool isKept = false;
        try
        {
            T result = await call(connection.Client).ConfigureAwait(false);
            isKept = TryKeep(connection);
            return result;
        }
        finally
        {
            if (!isKept)
            {
                await connection.Client.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    /// <summary>Closes the kept clients. From now on, each call has a connection of its own.</summary>
    public Task CloseAsync()
    {
        lock (_gate)
        {
            _isClosed = true;
        }

        return CloseAsync(_ => true);
    }

    private async Task CloseAsync(Predicate<Connection> selects)
    {
        foreach (Connection connection in Take(selects))
        {
            await connection.Client.DisposeAsync().ConfigureAwait(false);
        }
    }

    private List<Connection> Take(Predicate<Connection> selects)
    {
        lock (_gate)
        {
            List<Connection> taken = _idle.FindAll(selects);
            _idle.RemoveAll(taken.Contains);
            return taken;
        }
    }

    /// <summary>At most one client is kept for each endpoint.</summary>
    private bool TryKeep(Connection connection)
    {
        lock (_gate)
        {
            if (_isClosed || _idle.Exists(each => each.Endpoint == connection.Endpoint))
            {
                return false;
            }

            _idle.Add(connection);
            return true;
        }
    }

    private sealed record Connection(JoinEndpoint Endpoint, EtcdClient Client, long Created);
}
