using Google.Protobuf;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>
/// Notices that a member leaves a request unanswered on a stream with one watch. Nothing else tells a member that hangs or has
/// vanished from a range without changes. It is thread-safe.
/// </summary>
/// <remarks>
/// A missing answer proves nothing yet, because a member may be busy, and ignores a progress request while the watch catches up
/// (spec 02 §7.5). So at first only the connection is checked, on which any byte shows that the member lives. A load balancer
/// keeps the connection alive when the member behind it hangs, so the stream then gets a probe, and is given up if it stays
/// silent. The time is counted in steps and not read from a clock, so that a pause of this process is not taken for silence.
/// Nor is the time in which this process does not read the stream, as when a response waits for room in the proxy's memory.
/// </remarks>
internal sealed class SilentStreamCheck : IDisposable
{
    public static readonly TimeSpan Step = TimeSpan.FromSeconds(4);

    private const int StepsUntilProbe = 2;
    private const int StepsUntilEnd = 5;
    private const int MostDoublings = 4;

    private readonly Lock _lock = new();
    private readonly Endpoint _endpoint;
    private readonly ITimer _timer;
    private readonly int _limit;
    private readonly Action _probe;
    private readonly Action _end;
    private volatile bool _isDue;
    private volatile bool _isUnread;
    private bool _mayEnd;
    private bool _isDisposed;
    private int _steps;

    /// <param name="silentStreams">
    /// How many streams of the watch in a row were given up. Each doubles the limit, so that an overloaded member gets enough
    /// time in the end.
    /// </param>
    /// <param name="probe">Sends the request of <see cref="ProbeFor"/>.</param>
    /// <param name="end">Ends the stream.</param>
    public SilentStreamCheck(Endpoint endpoint, TimeProvider time, int silentStreams, Action probe, Action end)
    {
        (_endpoint, _probe, _end) = (endpoint, probe, end);
        _limit = StepsUntilEnd << Math.Min(silentStreams, MostDoublings);
        _timer = time.CreateTimer(_ => Check(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Whether this check has ended the stream.</summary>
    public bool HasGivenUp { get; private set; }

    /// <summary>
    /// Returns a request that a live member always answers: a watch on an empty range, which it refuses whatever the token, in a
    /// response that carries its revision. The start revision is negative, because recent etcd refuses that before it looks at
    /// the token, and so logs nothing if the token has expired.
    /// </summary>
    /// <param name="watched">A real watch, because a key that the user may not read would be audited as a denial.</param>
    public static WatchCreateRequest ProbeFor(WatchCreateRequest watched)
    {
        // As the end of a range, the key 0 means all keys.
        ByteString key = watched.Key.Span is [] or [0] ? ByteString.CopyFrom(1) : watched.Key;
        return new() { Key = key, RangeEnd = key, StartRevision = -1 };
    }

    /// <summary>Starts to count the silence, unless an earlier request is still unanswered. Call it before sending.</summary>
    /// <param name="mayEnd">
    /// False if only the connection may be checked, because the server could be etcd's proxy, which answers no progress request
    /// and does not refuse the probe as a member does.
    /// </param>
    public void ExpectResponse(bool mayEnd)
    {
        lock (_lock)
        {
            if (!_isDue && !_isDisposed)
            {
                (_isDue, _mayEnd, _steps) = (true, mayEnd, 0);
                _timer.Change(Step, Timeout.InfiniteTimeSpan);
            }
        }
    }

    /// <summary>Records that bytes have arrived on the stream.</summary>
    public void Heard() => _isDue = false;

    /// <summary>Records whether a read of the stream is waiting for bytes.</summary>
    public void NoteReading(bool isReading) => _isUnread = !isReading;

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            _timer.Dispose();
        }
    }

    private void Check()
    {
        int steps;
        lock (_lock)
        {
            if (!_isDue || _isDisposed)
            {
                return;
            }

            steps = _mayEnd && !_isUnread ? ++_steps : 0;
            _timer.Change(Step, Timeout.InfiniteTimeSpan);
        }

        _endpoint.CheckIfQuiet();
        if (steps == StepsUntilProbe)
        {
            _probe();
        }
        else if (steps == _limit)
        {
            HasGivenUp = true;
            _end();
        }
    }
}
