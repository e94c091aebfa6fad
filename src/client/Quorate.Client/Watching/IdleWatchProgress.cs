using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>
/// Keeps the resume position of an idle watch current, if it has a stream of its own. Otherwise it would resume after its last
/// event, and end as compacted. It requests progress reports, which the watch's reader does not get.
/// </summary>
/// <remarks>
/// Old versions of etcd can send a report ahead of the events that it covers (spec 02 §7.5). So a report counts only once the
/// next one has arrived without an event in between.
/// </remarks>
internal sealed class IdleWatchProgress : IDisposable
{
    /// <summary>
    /// The id to ask for. A server that does not echo it is etcd's proxy, which logs an error for each progress request.
    /// </summary>
    public const long WatchId = 1;

    private readonly PeriodicTimer _timer;
    private readonly TimeSpan _interval;
    private readonly ProgressGroup? _group;
    private readonly Func<long> _next;
    private volatile bool _isSupported;
    private volatile bool _hasReaderAsked;
    private volatile bool _ownsReports;
    private volatile ResponseHeader? _reported;
    private volatile ResponseHeader? _listed;
    private ResponseHeader? _candidate;

    /// <param name="next">Returns the first revision that the reader has not received. Any thread may call it.</param>
    /// <param name="send">Sends a progress request, if the watch has a stream. True also asks for a list.</param>
    public IdleWatchProgress(TimeSpan interval, TimeProvider time, ProgressGroup? group, Func<long> next,
        Func<bool, Task> send)
    {
        (_timer, _interval, _group, _next) = (new PeriodicTimer(interval, time), interval, group, next);
        Id = group?.Add(this) ?? WatchId;
        _ = AskAsync(send);
    }

    /// <summary>The watch's id at members. In a group, it is unique instead of <see cref="WatchId"/>.</summary>
    public long Id { get; }

    /// <summary>Whether the server has confirmed the watch with its id, and so answers progress requests.</summary>
    public bool IsSupported => _isSupported;

    /// <summary>The header of the latest report or list after which the watch can resume; null if there is none.</summary>
    public ResponseHeader? Reached => Later(_reported, _listed);

    /// <summary>Leaves the reports to the reader for at least an interval, because it has asked for one itself.</summary>
    public void NoteReaderRequest() => (_hasReaderAsked, _ownsReports) = (true, false);

    /// <summary>Takes note of a response. Returns true if it is a report or list that the reader has not asked for.</summary>
    public bool TryTake(WatchResponse response)
    {
        if (response.WatchId == QuietWatches.ResponseId)
        {
            _group?.Receive(response, asker: this);
            return true;
        }

        if (response.WatchId == SharedWatchStream.AllWatches && response is { Created: false, Canceled: false } && _ownsReports)
        {
            (_reported, _candidate) = (_candidate, response.Header);
            return true;
        }

        if (response.Created)
        {
            _isSupported = response.WatchId == Id;
        }

        if (response.Events.Count > 0)
        {
            (_reported, _candidate) = (null, null);
        }

        return false;
    }

    public void ForgetStream()
    {
        _isSupported = false;
        (_reported, _candidate) = (null, null);
    }

    /// <summary>
    /// Takes a member's word that the watch has had no event from a revision up to that of the header. Returns false, and ignores
    /// it, if the reader may lack an earlier event, which is then still on its way or lost with a stream.
    /// </summary>
    public bool TryAdvance(long since, ResponseHeader header)
    {
        bool hasEarlierEvents = since <= _next() || since <= Reached?.Revision + 1;
        if (hasEarlierEvents)
        {
            _listed = Later(_listed, header);
        }

        return hasEarlierEvents;
    }

    /// <summary>
    /// Delays the next request until after the next list is due. The delays differ, so that if that list does not come, one watch
    /// asks first and spares the others.
    /// </summary>
    public void Postpone() => _timer.Period = _interval * (1.25 + (Id % 1000 / 2000.0));

    public void EndPostponement() => _timer.Period = _interval;

    public void Dispose()
    {
        // The group must forget the watch first, because a disposed timer cannot be postponed.
        _group?.Remove(Id);
        _timer.Dispose();
    }

    private static ResponseHeader? Later(ResponseHeader? one, ResponseHeader? other) =>
        one is null || other?.Revision > one.Revision ? other : one;

    private async Task AskAsync(Func<bool, Task> send)
    {
        while (await _timer.WaitForNextTickAsync().ConfigureAwait(false))
        {
            bool wantsList = _group?.NoteDue(Id) == true;
            if (_hasReaderAsked)
            {
                _hasReaderAsked = false;
            }
            else if (_isSupported)
            {
                _ownsReports = true;
                await send(wantsList).ConfigureAwait(false);
            }
        }
    }
}
