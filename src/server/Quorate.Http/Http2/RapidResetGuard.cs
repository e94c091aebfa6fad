namespace Quorate.Http.Http2;

/// <summary>
/// Detects a client that cancels far more calls than it lets finish. The caller must hold the connection's lock.
/// </summary>
internal sealed class RapidResetGuard
{
    /// <summary>The number of calls that a client may always cancel before their response, in one period.</summary>
    private const int MaxCancelled = 2000;

    /// <summary>Above that number, the client may cancel at most this many calls for each one that it lets finish.</summary>
    private const int MaxCancelledPerFinished = 4;

    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(10);

    private long _countedSince = Environment.TickCount64;
    private int _cancelled;
    private int _finished;

    public void CountFinished() => _finished++;

    /// <summary>Counts a call that the client has cancelled while it was running and had no response yet.</summary>
    /// <exception cref="Http2Exception">The client has cancelled too many calls.</exception>
    public void CountCancelled()
    {
        long now = Environment.TickCount64;
        if (now - _countedSince > s_period.TotalMilliseconds)
        {
            (_countedSince, _cancelled, _finished) = (now, 0, 0);
        }

        if (++_cancelled > MaxCancelled && _cancelled > (long)_finished * MaxCancelledPerFinished)
        {
            throw new Http2Exception(Http2Error.EnhanceYourCalm, "too many calls are given up");
        }
    }
}
