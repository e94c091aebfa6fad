using System.Net;
using Microsoft.AspNetCore.Connections;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Http.Listening;

/// <summary>
/// Detects that one of Kestrel's accept loops has died. After any exception, such a loop leaves the port open and never accepts a
/// connection again. Kestrel does not expose the loop's task, so the listener checks at intervals whether the loop still calls
/// <c>AcceptAsync</c>.
/// </summary>
/// <remarks>
/// A busy process must not be mistaken for a dead loop. A loop that is merely late waits in the queue of the thread pool, so a
/// check counts only if that queue is empty. Also, a loop usually dies of a failed allocation, which is preceded by a full
/// garbage collection. If there was no such collection since <c>AcceptAsync</c> last returned, many more checks must fail.
/// </remarks>
/// <param name="limit">The limit of concurrent connections; null if the inner listeners enforce it themselves.</param>
internal sealed class SupervisedListenerFactory(IConnectionListenerFactory inner, ConnectionLimit? limit, Supervisor supervisor,
    TimeProvider time) : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    /// <summary>
    /// The number of checks without a new call of <c>AcceptAsync</c> after which Kestrel's accept loop counts as dead, if a full
    /// garbage collection has happened since the last call returned. A working loop makes the next call within microseconds.
    /// </summary>
    public const int MissedChecks = 3;

    public const int MissedChecksWithoutCollection = 30;

    public static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    public Func<bool> IsPoolIdle { get; init; } = () => ThreadPool.PendingWorkItemCount == 0;

    public Func<int> FullCollections { get; init; } = () => GC.CollectionCount(GC.MaxGeneration);

    public bool CanBind(EndPoint endpoint) => ((IConnectionListenerFactorySelector)inner).CanBind(endpoint);

    public async ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new Listener(this, await inner.BindAsync(endpoint, cancellationToken).ConfigureAwait(false), limit, supervisor, time);

    private sealed class Listener : IConnectionListener
    {
        private readonly CancellationTokenSource _unbound = new();
        private readonly IConnectionListener _inner;
        private readonly ConnectionLimit? _limit;
        private readonly Supervisor _supervisor;
        private readonly Func<int> _fullCollections;
        private readonly ITimer _timer;

        /// <summary>
        /// The number of checks that found the thread pool's queue empty since <c>AcceptAsync</c> last returned. It is far below
        /// zero before the first call of that method and during each call, so that the loop cannot count as dead then.
        /// </summary>
        private long _missed = long.MinValue;

        private volatile int _collectionsAtReturn;

        public Listener(SupervisedListenerFactory factory, IConnectionListener inner, ConnectionLimit? limit,
            Supervisor supervisor, TimeProvider time)
        {
            (_inner, _limit, _supervisor, _fullCollections) = (inner, limit, supervisor, factory.FullCollections);
            var abandoned = new InvalidOperationException($"{inner.EndPoint} no longer accepts connections");

            // Use a one-shot timer that each check restarts. The callbacks of a periodic timer would pile up in a busy thread
            // pool, and then count as several missed checks at once.
            _timer = time.CreateTimer(Check, null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            _timer.Change(time.Coalesce(CheckInterval), Timeout.InfiniteTimeSpan);

            void Check(object? state)
            {
                int allowed = _fullCollections() == _collectionsAtReturn ? MissedChecksWithoutCollection : MissedChecks;
                if (factory.IsPoolIdle() && Interlocked.Increment(ref _missed) >= allowed && !_unbound.IsCancellationRequested)
                {
                    supervisor.Fail("listener", abandoned);
                }

                _timer!.Change(time.Coalesce(CheckInterval), Timeout.InfiniteTimeSpan);
            }
        }

        public EndPoint EndPoint => _inner.EndPoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            Volatile.Write(ref _missed, long.MinValue);
            try
            {
                await (_limit?.WaitForRoomAsync(openAtPort: null, _unbound.Token) ?? Task.CompletedTask).ConfigureAwait(false);
                ConnectionContext? connection = await RetryAcceptAsync(cancellationToken).ConfigureAwait(false);
                if (connection is not null && _limit is not null)
                {
                    _limit.Enter();
                    _limit.Track(connection, _limit.Leave);
                }

                return connection;
            }
            catch (OperationCanceledException) when (_unbound.IsCancellationRequested)
            {
                return null;
            }
            catch (Exception error) when (!_unbound.IsCancellationRequested)
            {
                _supervisor.Fail("listener", error);
                throw;
            }
            finally
            {
                _collectionsAtReturn = _fullCollections();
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
                    // Memory is short, or epoll cannot watch another socket, which .NET reports with the same exception. Either
                    // may pass, so try again after a pause.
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
