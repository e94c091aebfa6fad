using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Http.Listening;

/// <summary>
/// Presents all HTTP/2 connections of a port to Kestrel as a single connection. Kestrel visits each of its connections every
/// second, and with thousands of them that would be most of an idle server's work. When Kestrel asks the group to close, or
/// aborts it, the group does the same to each of its connections. It is thread-safe.
/// </summary>
internal sealed class Http2ConnectionGroup(Supervisor supervisor) : DefaultConnectionContext
{
    private readonly Lock _gate = new();

    /// <summary>
    /// Each connection with its keepalive check and the time at which that is due. The times are stored here, so that a sweep
    /// need not touch the connections that are not due.
    /// </summary>
    private readonly Dictionary<DetachableConnection, (long Due, Check Check)> _members = [];
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isClosing;

    /// <summary>Checks a connection, and returns when to do so again. Times are <see cref="Environment.TickCount64"/>.</summary>
    public delegate long Check(long now);

    /// <summary>
    /// The connection middleware that recognises a group or a detachable connection and runs it. It must come first on a port
    /// that has a group.
    /// </summary>
    public static ConnectionDelegate Unwrap(ConnectionDelegate next) => connection => connection switch
    {
        Http2ConnectionGroup group => group.RunAsync(),
        DetachableConnection detachable => detachable.ServeAsync(next),
        _ => next(connection),
    };

    /// <summary>
    /// Takes a connection over from Kestrel, and closes it when the task <c>serving</c> has ended. Returns false if the group is
    /// closing.
    /// </summary>
    public bool TryAdd(DetachableConnection connection, Check check, Task serving)
    {
        lock (_gate)
        {
            if (_isClosing)
            {
                return false;
            }

            _members.Add(connection, (0, check));
        }

        supervisor.Observe("connection", FinishAsync(connection, serving));
        return true;
    }

    public override void Abort(ConnectionAbortedException abortReason) => Close(member => member.Abort(abortReason));

    private async Task RunAsync()
    {
        Features.GetRequiredFeature<IConnectionHeartbeatFeature>().OnHeartbeat(_ => Sweep(Environment.TickCount64), this);
        using CancellationTokenRegistration closing = Features.GetRequiredFeature<IConnectionLifetimeNotificationFeature>()
            .ConnectionClosedRequested.Register(() => Close(member => member.RequestClose()));
        await _ended.Task.ConfigureAwait(false);
    }

    private async Task FinishAsync(DetachableConnection connection, Task serving)
    {
        try
        {
            await serving.ConfigureAwait(false);
        }
        catch (Exception error)
            when (error is IOException or SocketException or ObjectDisposedException or OperationCanceledException)
        {
            // The client has disconnected.
        }
        finally
        {
            await connection.CloseAsync().ConfigureAwait(false);
            lock (_gate)
            {
                _members.Remove(connection);
                EndIfDone();
            }
        }
    }

    private void Sweep(long now)
    {
        List<(DetachableConnection, Check)> due = [];
        lock (_gate)
        {
            foreach ((DetachableConnection member, (long time, Check check)) in _members)
            {
                if (time <= now)
                {
                    due.Add((member, check));
                }
            }
        }

        foreach ((DetachableConnection member, Check check) in due)
        {
            long next = check(now);
            lock (_gate)
            {
                if (_members.ContainsKey(member))
                {
                    _members[member] = (next, check);
                }
            }
        }
    }

    private void Close(Action<DetachableConnection> close)
    {
        DetachableConnection[] members;
        lock (_gate)
        {
            _isClosing = true;
            members = [.. _members.Keys];
            EndIfDone();
        }

        Array.ForEach(members, close);
    }

    private void EndIfDone()
    {
        if (_isClosing && _members.Count == 0)
        {
            _ended.TrySetResult();
        }
    }
}
