using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>
/// Watches with streams of their own, which share their progress requests. A Quorate member answers the request of one with a
/// list of all that are quiet on the same connection, and those postpone theirs. A watch that is not listed, as at Go etcd, goes
/// on asking for itself. It is thread-safe.
/// </summary>
internal sealed class ProgressGroup(TimeProvider time)
{
    /// <summary>The least time between requests for a list. Many watches may ask before the first list arrives.</summary>
    public static readonly TimeSpan ListSpacing = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private readonly Dictionary<long, IdleWatchProgress> _watches = [];
    private long _listedAt;
    private volatile bool _hasSeenReset;

    /// <summary>
    /// Adds a watch, and returns the id that it must use at members. Ids are random, because behind a load balancer, a member's
    /// list may include the watches of other processes.
    /// </summary>
    public long Add(IdleWatchProgress watch)
    {
        long id = Random.Shared.NextInt64(int.MaxValue, long.MaxValue);
        lock (_lock)
        {
            _watches.Add(id, watch);
        }

        return id;
    }

    public void Remove(long id)
    {
        lock (_lock)
        {
            _watches.Remove(id);
        }
    }

    /// <summary>Returns a watch to its usual interval, unless it has been removed.</summary>
    public void EndPostponement(long id)
    {
        lock (_lock)
        {
            _watches.GetValueOrDefault(id)?.EndPostponement();
        }
    }

    /// <summary>Returns the request for a watch that is due to ask.</summary>
    public WatchProgressRequest CreateRequest()
    {
        lock (_lock)
        {
            if (_hasSeenReset || time.GetElapsedTime(_listedAt) < ListSpacing)
            {
                return new WatchProgressRequest();
            }

            _listedAt = time.GetTimestamp();
            return QuietWatches.CreateRequest();
        }
    }

    public void Receive(WatchResponse response, IdleWatchProgress asker)
    {
        QuietWatchList list = QuietWatches.ListOf(response);
        lock (_lock)
        {
            foreach ((long id, long since) in list.Ids.Zip(list.Since))
            {
                if (_watches.TryGetValue(id, out IdleWatchProgress? watch) && watch.TryAdvance(since, response.Header)
                    && watch != asker)
                {
                    watch.Postpone();
                }
            }
        }
    }

    /// <summary>
    /// Ends the sharing for good if something other than a member has reset a stream. That is probably a load balancer that
    /// closes silent streams, which the watches' own requests prevent. If it is not, they only cost CPU.
    /// </summary>
    public void NoteFailure(RpcException error)
    {
        if (CallFailure.IsHttp2Error(error) && !CallFailure.IsRefusedStream(error))
        {
            _hasSeenReset = true;
        }
    }
}
