using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client.Watching;

/// <summary>
/// One watch as it is registered at a member. A <c>WatchSubscription</c> normally has one, and two while it moves to another
/// stream or start revision.
/// </summary>
/// <param name="owner">
/// The subscription that gets the responses; null for a probe that only tests whether the member responds.
/// </param>
internal sealed class ServerSideWatch(SharedWatchStream stream, WatchSubscription? owner, WatchCreateRequest request)
{
    private const int BatchBytes = 64 * 1024;

    private WatchResponse? _batch;
    private long _batchBytes;

    public SharedWatchStream Stream => stream;

    public bool IsRemoved { get; set; }

    public WatchSubscription? Owner => IsRemoved ? null : owner;

    public WatchCreateRequest Request => request;

    public long Id { get; set; }

    /// <summary>
    /// The first revision for which the member sends events; 0 until the watch is confirmed. For a successor, it advances past
    /// the events that arrive before it takes over, since those are dropped.
    /// </summary>
    public long Start { get; set; }

    /// <summary>
    /// The position of this watch's confirmation among all confirmations on its stream, counted from 1; 0 until it is confirmed.
    /// It shows whether the watch already existed when a progress report arrived.
    /// </summary>
    public long Number { get; set; }

    /// <summary>Whether a response is one whole change, and so can be delivered without <see cref="Batch"/>.</summary>
    /// <param name="from">The revision before which events are dropped.</param>
    public bool IsOneChange(WatchResponse response, long from) =>
        _batch is null && response is { Fragment: false, Events: [var change] } && change.Kv.ModRevision >= from;

    /// <summary>
    /// Regroups the events of responses into batches of about 64 KiB, so that a reader holds little at a time: it joins
    /// fragments, and splits large responses with old events. A fragment can end within a revision (spec 02 §7.3). A batch never
    /// does, because a watch can resume only between revisions.
    /// </summary>
    /// <param name="from">The revision before which events are dropped.</param>
    public IEnumerable<WatchResponse> Batch(WatchResponse response, long from)
    {
        for (int index = 0; index < response.Events.Count; index++)
        {
            Event change = response.Events[index];
            if (change.Kv.ModRevision < from)
            {
                continue;
            }

            if (_batchBytes >= BatchBytes && change.Kv.ModRevision != _batch!.Events[^1].Kv.ModRevision)
            {
                yield return _batch;
                (_batch, _batchBytes) = (null, 0);
            }

            (_batch ??= new WatchResponse { Header = response.Header, WatchId = Id }).Events.Add(change);
            _batchBytes += change.CalculateSize();
        }

        if (!response.Fragment && _batch is not null)
        {
            yield return _batch;
            (_batch, _batchBytes) = (null, 0);
        }
    }
}
