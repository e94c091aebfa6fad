using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>Merges the progress requests of a stream's watches, and finds the revision after which they can resume.</summary>
/// <remarks>
/// A watch that resumes after a reported revision skips everything up to it, so accepting a wrong report would lose events. A
/// report refers to the whole stream, and can be wrong for a watch in two ways. It may have been made before that watch existed,
/// so it counts only for the watches that were confirmed before it arrived. And old versions of etcd can send it ahead of the
/// events that it covers (spec 02 §7.5). So a report is first only a candidate. It is accepted when another report arrives at
/// least <c>s_probation</c> later, and is discarded if an event that it claimed to cover arrives after it.
/// </remarks>
internal sealed class WatchProgressTracker(TimeProvider time, Action<WatchRequest> send)
{
    private static readonly TimeSpan s_probation = TimeSpan.FromSeconds(3.5);

    /// <summary>
    /// The age at which an unanswered progress request counts as ignored by the member, so that the next one is sent without
    /// waiting for it.
    /// </summary>
    private static readonly TimeSpan s_dropped = TimeSpan.FromMilliseconds(50);

    private readonly HashSet<ServerSideWatch> _asked = [];
    private readonly HashSet<ServerSideWatch> _queued = [];
    private long _askedAt;
    private Report? _candidate;
    private Report? _accepted;

    public void Request(ServerSideWatch watch)
    {
        _queued.Add(watch);
        SendQueued();
    }

    /// <param name="watch">The confirmed watch whose id the response carries; null if there is none.</param>
    /// <param name="confirmations">The number of watches that the member has confirmed so far.</param>
    public void Note(WatchResponse response, ServerSideWatch? watch, long confirmations)
    {
        if (response is { WatchId: SharedWatchStream.AllWatches, Canceled: false })
        {
            if (_candidate is null || time.GetElapsedTime(_candidate.ReceivedAt) >= s_probation)
            {
                (_accepted, _candidate) = (_candidate ?? _accepted, new(response.Header, confirmations, time.GetTimestamp()));
            }

            foreach (ServerSideWatch asker in _asked)
            {
                asker.Owner!.Deliver(response);
            }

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

    /// <summary>
    /// Returns the header of the latest accepted progress report, after whose revision the watch can resume. Returns null if
    /// there is none, or if the watch had not been confirmed when that report arrived.
    /// </summary>
    public ResponseHeader? ReachedBy(ServerSideWatch watch) =>
        watch.Number > 0 && watch.Number <= _accepted?.Confirmations ? _accepted.Header : null;

    /// <inheritdoc cref="ReachedBy"/>
    public ResponseHeader? Remove(ServerSideWatch watch)
    {
        _asked.Remove(watch);
        _queued.Remove(watch);
        return ReachedBy(watch);
    }

    private void SendQueued()
    {
        if (_queued.Count > 0 && (_asked.Count == 0 || time.GetElapsedTime(_askedAt) >= s_dropped))
        {
            // Name the watches only if they are few. A long list would save Quorate's proxy little work, and would count against
            // nginx's limit on the request bytes of a stream.
            send(ProgressRequestTargets.RequestFor(_queued.Count <= 16 ? _queued.Select(watch => watch.Id) : []));
            _asked.UnionWith(_queued);
            _queued.Clear();
            _askedAt = time.GetTimestamp();
        }
    }

    private sealed record Report(ResponseHeader Header, long Confirmations, long ReceivedAt)
    {
        public bool Covers(ServerSideWatch watch, long revision) => watch.Number <= Confirmations && revision <= Header.Revision;
    }
}
