using System.Net;
using Microsoft.AspNetCore.Connections;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Http.Listening;

/// <summary>
/// Supervises Kestrel's accept loops. After any exception, such a loop leaves the port open and never accepts a connection again.
/// Kestrel does not expose its task, so the listener notices that it is no longer asked.
/// </summary>
/// <param name="limit">Null if the inner listeners limit their connections themselves.</param>
internal sealed class SupervisedListenerFactory(IConnectionListenerFactory inner, ConnectionLimit? limit, Supervisor supervisor,
    TimeProvider time) : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    /// <summary>A working loop asks for the next connection within microseconds.</summary>
    public const int MissedChecks = 3;

    public static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    public bool CanBind(EndPoint endpoint) => ((IConnectionListenerFactorySelector)inner).CanBind(endpoint);

    public async ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new Listener(await inner.BindAsync(endpoint, cancellationToken).ConfigureAwait(false), limit, supervisor, time);

    private sealed class Listener : IConnectionListener
    {
        private readonly CancellationTokenSource _unbound = new();
        private readonly IConnectionListener _inner;
        private readonly ConnectionLimit? _limit;
        private readonly ITimer _timer;

        /// <summary>The number of checks since the last call returned; far below zero while a call waits.</summary>
        private long _missed = long.MinValue;

        public Listener(IConnectionListener inner, ConnectionLimit? limit, Supervisor supervisor, TimeProvider time)
        {
            (_inner, _limit) = (inner, limit);
            var abandoned = new InvalidOperationException($"{inner.EndPoint} no longer accepts connections");
            _timer = time.CreateTimer(Check, null, CheckInterval, CheckInterval);

            void Check(object? state)
            {
                if (Interlocked.Increment(ref _missed) == MissedChecks && !_unbound.IsCancellationRequested)
                {
                    supervisor.Fail("listener", abandoned);
                }
            }
        }

        public EndPoint EndPoint => _inner.EndPoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            Volatile.Write(ref _missed, long.MinValue);
            try
            {
                await (_limit?.WaitForRoomAsync(_unbound.Token) ?? Task.CompletedTask).ConfigureAwait(false);
                ConnectionContext? connection = await RetryAcceptAsync(cancellationToken).ConfigureAwait(false);
                if (connection is not null && _limit is not null)
                {
                    _limit.Enter();
                    _limit.LeaveWhenClosed(connection);
                }

                return connection;
            }
            catch (OperationCanceledException) when (_unbound.IsCancellationRequested)
            {
                return null;
            }
            finally
            {
                Volatile.Write(ref _missed, 0);
            }
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default)
        {
            EndChecks();
            return _inner.UnbindAsync(cancellationToken);
        }

        public ValueTask DisposeAsync()
        {
            EndChecks();
            return _inner.DisposeAsync();
        }

        private async ValueTask<ConnectionContext?> RetryAcceptAsync(CancellationToken cancellation)
        {
            while (true)
            {
                try
                {
                    return await _inner.AcceptAsync(cancellation).ConfigureAwait(false);
                }
                catch (OutOfMemoryException)
                {
                    // This is also how .NET reports that epoll cannot watch another socket.
                    await Task.Delay(ConnectionLimit.Pause, cancellation).ConfigureAwait(false);
                }
            }
        }

        private void EndChecks()
        {
            _unbound.Cancel();
            _timer.Dispose();
        }
    }
}
