using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>Merges the progress requests of a stream's watches, and finds the revision after which they can resume.</summary>
/// <remarks>
/// A progress report speaks for the whole stream, but old etcd can send it before its events (spec 02 §7.5), and it may predate a
/// watch that was confirmed first. So a report counts only for the watches confirmed before it, and only once a much later report
/// has arrived with none of its events in between.
/// </remarks>
internal sealed class StreamProgress(TimeProvider time, Action<WatchRequest> send)
{
    private static readonly TimeSpan s_probation = TimeSpan.FromSeconds(3.5);

    /// <summary>The age at which a request counts as dropped, so that the next one no longer waits for it.</summary>
    private static readonly TimeSpan s_dropped = TimeSpan.FromMilliseconds(50);

    private readonly HashSet<MemberWatch> _asked = [];
    private readonly HashSet<MemberWatch> _queued = [];
    private long _askedAt;
    private Report? _candidate;
    private Report? _accepted;

    public void Request(MemberWatch watch)
    {
        _queued.Add(watch);
        SendQueued();
    }

    /// <param name="watch">The watch that the response is for, if any.</param>
    /// <param name="confirmations">The number of watches that the member has confirmed so far.</param>
    public void Note(WatchResponse response, MemberWatch? watch, long confirmations)
    {
        if (response is { WatchId: SharedWatchStream.AllWatches, Canceled: false })
        {
            if (_candidate is null || time.GetElapsedTime(_candidate.ReceivedAt) >= s_probation)
            {
                (_accepted, _candidate) = (_candidate ?? _accepted, new(response.Header, confirmations, time.GetTimestamp()));
            }

            _asked.ToList().ForEach(asker => asker.Owner!.Deliver(response));
            _asked.Clear();
        }
        else if (watch is not null && response.Events is [var first, ..])
        {
            _candidate = _candidate?.Covers(watch, first.Kv.ModRevision) == true ? null : _candidate;
            _accepted = _accepted?.Covers(watch, first.Kv.ModRevision) == true ? null : _accepted;
        }
        else if (watch is not null)
        {
            _asked.Remove(watch);
        }

        SendQueued();
    }

    /// <summary>Returns the header of the latest report that holds for the watch; null if there is none.</summary>
    public ResponseHeader? ReachedBy(MemberWatch watch) =>
        watch.Number > 0 && watch.Number <= _accepted?.Confirmations ? _accepted.Header : null;

    /// <inheritdoc cref="ReachedBy"/>
    public ResponseHeader? Remove(MemberWatch watch)
    {
        _asked.Remove(watch);
        _queued.Remove(watch);
        return ReachedBy(watch);
    }

    private void SendQueued()
    {
        if (_queued.Count > 0 && (_asked.Count == 0 || time.GetElapsedTime(_askedAt) >= s_dropped))
        {
            // A long list would save the proxy little, and count against nginx's limit for the requests of a stream.
            send(ProgressScope.RequestFor(_queued.Count <= 16 ? _queued.Select(watch => watch.Id) : []));
            _asked.UnionWith(_queued);
            _queued.Clear();
            _askedAt = time.GetTimestamp();
        }
    }

    private sealed record Report(ResponseHeader Header, long Confirmations, long ReceivedAt)
    {
        public bool Covers(MemberWatch watch, long revision) => watch.Number <= Confirmations && revision <= Header.Revision;
    }
}
