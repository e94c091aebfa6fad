using Grpc.Core;
using Quorate.Client.Connections;

namespace Quorate.Client.Watching;

/// <summary>
/// The watch streams of a client, and the memory of their unread events. Only watches with the same headers share a stream. The
/// headers include the token and what interceptors have added, so a watch never runs under another one's identity.
/// </summary>
internal sealed class WatchStreams(ClusterConnection cluster)
{
    /// <summary>The number of further streams that new watches try while the first one is overdue.</summary>
    private const int SpareStreams = 2;

    private static readonly TimeSpan s_outagePause = TimeSpan.FromMilliseconds(25);

    private readonly Dictionary<Key, SharedWatchStream> _open = [];
    private readonly HashSet<WatchSubscription> _holders = [];

    /// <summary>It is never disposed, because its waiters would then wait forever.</summary>
    private readonly SemaphoreSlim _resuming = new(1, 1);
    private long _unreadBytes;

    /// <summary>Guards this object, its streams and their subscriptions.</summary>
    public Lock Lock { get; } = new();

    public EtcdClientOptions Options => cluster.Options;

    /// <summary>Whether there are more streams than purposes explain, as when each call has a header of its own.</summary>
    public bool AreMany => _open.Count > 4 * cluster.Endpoints.Count;

    /// <summary>Spaces out the attempts to resume while no member is ready, so many watches cost as little as a few.</summary>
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

    public void Count(WatchSubscription watch, long bytes)
    {
        _unreadBytes += bytes;
        _ = (watch.UnreadBytes += bytes) > 0 ? _holders.Add(watch) : _holders.Remove(watch);
    }

    /// <summary>
    /// Above the limit, frees a quarter of it, so that this is rare. The rest is shared evenly, and what a watch does not need
    /// goes to the others. So only the slowest readers are trimmed, and abandoned watches cannot crowd out the others.
    /// </summary>
    public void EnforceLimit()
    {
        if (_unreadBytes > Options.WatchBufferBytes)
        {
            (long room, int count) = (Options.WatchBufferBytes / 4 * 3, _holders.Count);
            foreach (WatchSubscription watch in _holders.OrderBy(watch => watch.UnreadBytes).ToList())
            {
                watch.Trim(room / count--);
                room -= watch.UnreadBytes;
            }
        }
    }

    /// <summary>Returns the stream for a subscription, and opens it if necessary. The caller holds the lock.</summary>
    public SharedWatchStream StreamFor(WatchSubscription watch, object? group, CallOptions options)
    {
        string headers = string.Join('\n', (options.Headers ?? Metadata.Empty)
            .Select(header => $"{header.Key}:{(header.IsBinary ? Convert.ToHexString(header.ValueBytes) : header.Value)}"));
        for (int spare = 0; ; spare++)
        {
            var key = new Key(watch.Route.Connection, watch.Purpose, group, spare, headers, options.Credentials,
                options.Deadline);
            if (!_open.TryGetValue(key, out SharedWatchStream? stream))
            {
                _open[key] = stream = new SharedWatchStream(this, watch, group, retired: () => _open.Remove(key));
            }

            if (!stream.IsPaused && (!stream.IsOverdue || spare >= SpareStreams))
            {
                return stream;
            }
        }
    }

    private sealed record Key(MemberConnection Connection, WatchPurpose Purpose, object? Group, int Spare, string Headers,
        CallCredentials? Credentials, DateTime? Deadline);
}
