using Grpc.Core;
using Quorate.Client.Connections;

namespace Quorate.Client.Watching;

/// <summary>
/// The watch streams of a client that accept further watches: one for each connection, lane and set of headers. The headers
/// include the token and what interceptors have added, so a watch never runs under another one's identity.
/// </summary>
internal sealed class WatchStreams(ClusterConnection cluster)
{
    private static readonly TimeSpan s_outagePause = TimeSpan.FromMilliseconds(25);

    private readonly Dictionary<Key, SharedWatchStream> _open = [];

    /// <summary>It is never disposed, because its waiters would then wait forever.</summary>
    private readonly SemaphoreSlim _resuming = new(1, 1);

    /// <summary>Guards this object, its streams and their subscriptions.</summary>
    public Lock Lock { get; } = new();

    public EtcdClientOptions Options => cluster.Options;

    /// <summary>The memory of the unread responses of all watches, in bytes.</summary>
    public long UnreadBytes { get; set; }

    /// <summary>The unread bytes at which one watch is full. It drops once all hold as much as sixteen full ones.</summary>
    public long BufferLimit =>
        UnreadBytes < 16L * Options.WatchBufferBytes ? Options.WatchBufferBytes : Math.Max(1, Options.WatchBufferBytes / 64);

    /// <summary>Whether there are more streams than lanes explain, as when each call has a header of its own.</summary>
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

    /// <summary>Returns the stream for a subscription, and opens it if necessary. The caller holds the lock.</summary>
    public SharedWatchStream StreamFor(WatchSubscription watch, CallOptions options)
    {
        string headers = string.Join('\n', (options.Headers ?? Metadata.Empty)
            .Select(header => $"{header.Key}:{(header.IsBinary ? Convert.ToHexString(header.ValueBytes) : header.Value)}"));
        var key = new Key(watch.Route.Connection, watch.Lane, headers, options.Credentials, options.Deadline);
        if (!_open.TryGetValue(key, out SharedWatchStream? stream))
        {
            _open[key] = stream = new SharedWatchStream(this, watch, retired: () => _open.Remove(key));
        }

        return stream;
    }

    private sealed record Key(MemberConnection Connection, WatchLane Lane, string Headers, CallCredentials? Credentials,
        DateTime? Deadline);
}
