using Grpc.Core;
using Quorate.Client.Connections;

namespace Quorate.Client.Watching;

/// <summary>
/// The watch streams of a client. Only watches with the same headers share a stream. The headers include the token and what
/// interceptors have added, so a watch never runs under the identity of another watch's caller.
/// </summary>
internal sealed class WatchStreamPool(ClusterConnection cluster)
{
    /// <summary>How many additional streams new watches may use while progress reports are overdue on the usual one.</summary>
    private const int SpareStreams = 2;

    private static readonly TimeSpan s_outagePause = TimeSpan.FromMilliseconds(25);

    private readonly Dictionary<Key, SharedWatchStream> _open = [];

    /// <summary>
    /// Lets one watch at a time pass <c>AwaitTurnAsync</c>. It is never disposed, because its waiters would then wait forever.
    /// </summary>
    private readonly SemaphoreSlim _resuming = new(1, 1);

    /// <summary>Guards this object, its streams and their subscriptions.</summary>
    public Lock Lock { get; } = new();

    public WatchMemoryLimiter Memory { get; } = new(cluster.Options.WatchBufferBytes);

    public EtcdClientOptions Options => cluster.Options;

    /// <summary>
    /// Whether unusually many streams are open, as when an interceptor gives each call a different header. Streams without
    /// watches are then closed at once, since they are unlikely to be reused.
    /// </summary>
    public bool AreMany => _open.Count > 4 * cluster.Endpoints.Count;

    /// <summary>
    /// Waits until a watch may try to resume. While no member is ready, only one watch passes every 25 ms, so the rate of
    /// attempts during an outage does not grow with the number of watches.
    /// </summary>
    public async Task AwaitTurnAsync(CancellationToken cancellation)
    {
        await _resuming.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            if (cluster.Endpoints is { HasReady: false, IsDisposed: false })
            {
                await Task.Delay(s_outagePause, Options.NetworkTime, cancellation).ConfigureAwait(false);
            }
        }
        finally
        {
            _resuming.Release();
        }
    }

    /// <summary>Runs an action under the lock after a delay.</summary>
    public void After(TimeSpan delay, TimeProvider time, Action action) => _ = Task.Delay(delay, time).ContinueWith(_ =>
    {
        lock (Lock)
        {
            action();
        }
    }, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);

    /// <summary>Returns the stream for a subscription, and opens it if necessary. The caller holds the lock.</summary>
    public SharedWatchStream StreamFor(WatchSubscription watch, StreamGroup group, CallOptions options)
    {
        string headers = string.Join('\n', (options.Headers ?? Metadata.Empty)
            .Select(header => $"{header.Key}:{(header.IsBinary ? Convert.ToHexString(header.ValueBytes) : header.Value)}"));

        // The index numbers the streams that could carry this watch. A stream with a negative index carries only one watch, so it
        // closes when that is cancelled. On a stream that stays open, etcd would still send up to 1,000 revisions. Only a
        // watch that was moved to CatchingUp because its reader is slow gets such a stream, because a proxy such as nginx needs a
        // connection for each stream.
        for (int index = watch.WasDisplaced && group == StreamGroup.CatchingUp ? -Memory.MaxOwnStreams : 0; ; index++)
        {
            var key = new Key(watch.Route.Connection, watch.Purpose, group, index, headers, options.Credentials,
                options.Deadline);
            if (!_open.TryGetValue(key, out SharedWatchStream? stream))
            {
                _open[key] = stream = new SharedWatchStream(this, watch, group, retired: () => _open.Remove(key));
            }

            if (index < 0 ? stream.Count == 0 : !stream.IsOverdue || index >= SpareStreams)
            {
                return stream;
            }
        }
    }

    private sealed record Key(MemberConnection Connection, WatchPurpose Purpose, StreamGroup Group, int Index, string Headers,
        CallCredentials? Credentials, DateTime? Deadline);
}
