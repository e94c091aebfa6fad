using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>Carries a watch on a stream of its own, with no read-ahead, as the proxy and the tools need it.</summary>
/// <remarks>
/// Old versions of etcd can send a report ahead of the events that it covers (spec 02 §7.5). So a report counts only once the
/// next one has arrived without an event in between.
/// </remarks>
/// <param name="interval">
/// How often the channel requests a progress report, which the reader does not get; null for never. An idle watch then resumes at
/// most two intervals in the past. Otherwise it would resume after its last event, and end as compacted.
/// </param>
/// <param name="group">The watches whose progress requests may stand in for this one's; null for none.</param>
internal sealed class OwnWatchChannel(TimeProvider time, TimeSpan? interval = null, ProgressGroup? group = null) : WatchChannel
{
    /// <summary>
    /// The id to ask for. A server that does not echo it is etcd's proxy, which logs an error for each progress request.
    /// </summary>
    public const long WatchId = 1;

    private WatchAttempt _attempt = null!;
    private PeriodicTimer? _timer;
    private SilentStreamCheck? _silence;
    private int _silentStreams;

    /// <summary>Whether the server has confirmed the watch with its id, and so answers progress requests.</summary>
    private volatile bool _isSupported;
    private volatile bool _hasReaderAsked;
    private volatile bool _ownsReports;
    private volatile ResponseHeader? _reported;
    private volatile ResponseHeader? _listed;
    private ResponseHeader? _candidate;

    /// <summary>The watch's id at members. In a group, it is unique instead of <see cref="WatchId"/>.</summary>
    private long _id;

    /// <summary>Whether the watch leaves a member that does not answer its requests.</summary>
    public bool LeavesSilentMember { get; init; }

    public override ResponseHeader? Reached => Later(_reported, _listed);

    public override bool HasGivenUp => _silence is { HasGivenUp: true };

    /// <summary>Leaves the reports to the reader for at least an interval, because it has asked for one itself.</summary>
    public override Task RequestProgressAsync()
    {
        (_hasReaderAsked, _ownsReports) = (true, false);
        return AskAsync(new WatchProgressRequest());
    }

    public override bool TryTake(WatchResponse response)
    {
        _silence?.Heard();
        bool answersProbe = _isSupported && response is { Created: true, Canceled: true };
        if (answersProbe || !response.Created)
        {
            _silentStreams = 0;
        }

        return answersProbe || (interval is not null && TryTakeProgress(response));
    }

    /// <summary>
    /// Takes a member's word that the watch has had no event from a revision up to that of the header. Returns false, and ignores
    /// it, if the reader may lack an earlier event, which is then still on its way or lost with a stream.
    /// </summary>
    public bool TryAdvance(long since, ResponseHeader header)
    {
        bool hasEarlierEvents = since <= _attempt.Next() || since <= Reached?.Revision + 1;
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
    public void Postpone() => _timer!.Period = interval!.Value * (1.25 + (_id % 1000 / 2000.0));

    public void EndPostponement() => _timer!.Period = interval!.Value;

    public override void Close()
    {
        _silentStreams += HasGivenUp ? 1 : 0;
        _silence?.Dispose();
        (_silence, _isSupported, _reported, _candidate) = (null, false, null, null);
        base.Close();
    }

    public override void Dispose()
    {
        // The group must forget the watch first, because a disposed timer cannot be postponed.
        group?.Remove(_id);
        _timer?.Dispose();
        _silence?.Dispose();
        base.Dispose();
    }

    protected override AsyncDuplexStreamingCall<WatchRequest, WatchResponse> Start(WatchAttempt attempt,
        WatchCreateRequest request)
    {
        _attempt = attempt;
        if (interval is { } period && _timer is null)
        {
            _timer = new PeriodicTimer(period, time);
            _id = group?.Add(this) ?? WatchId;
            _ = KeepAskingAsync(_timer);
        }

        request.WatchId = interval is null ? request.WatchId : _id;
        if (!LeavesSilentMember)
        {
            return attempt.Call(attempt.Route.Connection.Streams);
        }

        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = null!;
        _silence = new(attempt.Route.Endpoint, time, _silentStreams, SendProbe, end: () => call.Dispose());
        call = ResponseActivityMonitor.Observe(() => attempt.Call(attempt.Route.Connection.Streams), _silence.Heard,
            _silence.NoteReading);
        _silence.ExpectResponse(mayEnd: true);
        return call;
    }

    private static ResponseHeader? Later(ResponseHeader? one, ResponseHeader? other) =>
        one is null || other?.Revision > one.Revision ? other : one;

    private bool TryTakeProgress(WatchResponse response)
    {
        if (response.WatchId == QuietWatches.ResponseId)
        {
            group?.Receive(response, asker: this);
            return true;
        }

        if (response.WatchId == SharedWatchStream.AllWatches && response is { Created: false, Canceled: false } && _ownsReports)
        {
            (_reported, _candidate) = (_candidate, response.Header);
            return true;
        }

        if (response.Created)
        {
            _isSupported = response.WatchId == _id;
        }

        if (response.Events.Count > 0)
        {
            (_reported, _candidate) = (null, null);
        }

        if (response.WatchId == _id)
        {
            response.WatchId = _attempt.Wanted.WatchId;
        }

        return false;
    }

    private async Task KeepAskingAsync(PeriodicTimer timer)
    {
        while (await timer.WaitForNextTickAsync().ConfigureAwait(false))
        {
            bool wantsList = group?.NoteDue(_id) == true;
            if (_hasReaderAsked)
            {
                _hasReaderAsked = false;
            }
            else if (_isSupported)
            {
                _ownsReports = true;
                await AskAsync(wantsList ? QuietWatches.CreateRequest(_attempt.Route.Connection.LocalPorts) : new())
                    .ConfigureAwait(false);
            }
        }
    }

    private Task AskAsync(WatchProgressRequest request)
    {
        _silence?.ExpectResponse(mayEnd: _isSupported);
        return SendAsync(new WatchRequest { ProgressRequest = request });
    }

    private void SendProbe()
    {
        if (_isSupported)
        {
            _ = SendAsync(new WatchRequest { CreateRequest = SilentStreamCheck.ProbeFor(_attempt.Wanted) });
        }
    }
}
