using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client.Watching;

/// <summary>A watch as a member knows it. A subscription has one, or two while it moves.</summary>
/// <param name="owner">Null for a request that only tests whether the member responds.</param>
internal sealed class MemberWatch(SharedWatchStream stream, WatchSubscription? owner, WatchCreateRequest request)
{
    private const int BatchBytes = 64 * 1024;

    private WatchResponse? _batch;
    private long _batchBytes;

    public SharedWatchStream Stream => stream;

    public bool IsRemoved { get; set; }

    public WatchSubscription? Owner => IsRemoved ? null : owner;

    public WatchCreateRequest Request => request;

    public long Id { get; set; }

    /// <summary>The first revision that the member sends; 0 until the watch is confirmed.</summary>
    public long Start { get; set; }

    /// <summary>The watch's place among the confirmations of its stream, from 1; 0 until it is confirmed.</summary>
    public long Number { get; set; }

    /// <summary>
    /// Joins fragments and divides replays, so that a reader holds little at a time. A fragment can end within a revision (spec
    /// 02 §7.3). A batch never does, because a watch can resume only between revisions.
    /// </summary>
    /// <param name="from">The revision before which events are dropped.</param>
    public IEnumerable<WatchResponse> Batch(WatchResponse response, long from)
    {
        foreach (Event change in response.Events.Where(change => change.Kv.ModRevision >= from))
        {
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
