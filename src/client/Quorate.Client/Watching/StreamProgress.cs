using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>
/// Finds the revision after which the idle watches of a stream can resume. A progress report speaks for the whole stream, but old
/// etcd can send it before its events (spec 02 §7.5), and it may predate a watch that was confirmed first. So a report counts
/// only for the watches confirmed before it, and only once a much later report has arrived with none of its events in between.
/// </summary>
internal sealed class StreamProgress(TimeProvider time)
{
    private static readonly TimeSpan s_probation = TimeSpan.FromSeconds(4);

    private Report? _candidate;
    private Report? _accepted;

    /// <param name="confirmations">The number of watches that the member has confirmed so far.</param>
    public void NoteReport(ResponseHeader header, long confirmations)
    {
        if (_candidate is null || time.GetElapsedTime(_candidate.ReceivedAt) >= s_probation)
        {
            (_accepted, _candidate) = (_candidate ?? _accepted, new Report(header, confirmations, time.GetTimestamp()));
        }
    }

    /// <param name="watch">The <see cref="WatchSubscription.Number"/> of the event's watch.</param>
    public void NoteEvent(long watch, long revision)
    {
        _candidate = _candidate?.Covers(watch, revision) == true ? null : _candidate;
        _accepted = _accepted?.Covers(watch, revision) == true ? null : _accepted;
    }

    /// <summary>Returns the header of the latest report that holds for a watch; null if there is none.</summary>
    public ResponseHeader? ReachedBy(long watch) => watch <= _accepted?.Confirmations ? _accepted.Header : null;

    private sealed record Report(ResponseHeader Header, long Confirmations, long ReceivedAt)
    {
        public bool Covers(long watch, long revision) => watch <= Confirmations && revision <= Header.Revision;
    }
}
