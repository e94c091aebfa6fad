namespace Quorate.Http.Http2;

/// <summary>Decides when to ping a silent client, and when a client pings too often (spec 03 §9).</summary>
internal sealed class KeepAliveTimer(Http2Limits limits, bool hasTls)
{
    /// <summary>More pings than this within a second, and without a response in between, are a flood.</summary>
    public const int MaxPingsPerSecond = 200;

    private static readonly TimeSpan s_minIntervalWithoutCalls = TimeSpan.FromHours(2);

    // When the client last sent anything. The thread that reads the connection writes this time without a lock, and Check reads
    // it on a timer thread.
    private long _lastReceivedAt = Environment.TickCount64;

    // When the last keepalive ping was sent; 0 before the first. Only Check uses this field, on the timer thread.
    private long _pingSentAt;

    // The ping from which the client's interval is measured, and how many pings came too early. Only the thread that reads the
    // connection uses these two fields.
    private long? _lastClientPingAt;
    private int _earlyPings;

    /// <summary>What the connection must do after a <see cref="Check"/>.</summary>
    public enum Step
    {
        Wait,
        SendPing,
        Disconnect,
    }

    /// <summary>
    /// The <c>Environment.TickCount64</c> before which a <see cref="Check"/> is needless. It is in the past while a ping is
    /// unanswered, so the checks continue until the client answers or times out.
    /// </summary>
    public long NextCheck => Volatile.Read(ref _lastReceivedAt) + (long)limits.KeepAliveInterval.TotalMilliseconds;

    /// <summary>Restarts the time for which the client has been silent.</summary>
    public void RecordActivity() => _lastReceivedAt = Environment.TickCount64;

    /// <summary>
    /// Decides whether to ping a client that has been silent for the keepalive interval, or to disconnect one that has sent
    /// nothing within the timeout after that ping.
    /// </summary>
    /// <param name="now">The value of <see cref="Environment.TickCount64"/>.</param>
    public Step Check(long now)
    {
        long receivedAt = Volatile.Read(ref _lastReceivedAt);
        if (_pingSentAt > receivedAt)
        {
            return now - _pingSentAt > limits.KeepAliveTimeout.TotalMilliseconds ? Step.Disconnect : Step.Wait;
        }

        if (now - receivedAt > limits.KeepAliveInterval.TotalMilliseconds)
        {
            _pingSentAt = now;
            return Step.SendPing;
        }

        return Step.Wait;
    }

    /// <summary>Counts a ping of the client.</summary>
    /// <param name="hasResponded">
    /// Whether a part of a response was written since the last ping. Clients ping to measure the speed of responses, so such
    /// pings do not count as too frequent.
    /// </param>
    /// <exception cref="Http2Exception">Too many pings came too early.</exception>
    public void CountClientPing(bool hasOpenStreams, bool hasResponded)
    {
        long now = Environment.TickCount64;
        if (hasResponded)
        {
            (_lastClientPingAt, _earlyPings) = (now, 0);
        }
        else if (hasTls && limits.AllowsPingsWithTls ? IsFlood(now) : IsThirdEarlyPing(now, hasOpenStreams))
        {
            throw new Http2Exception(Http2Error.EnhanceYourCalm, "too_many_pings");
        }
    }

    private bool IsFlood(long now)
    {
        if (now - _lastClientPingAt is null or >= 1000)
        {
            (_lastClientPingAt, _earlyPings) = (now, 0);
        }

        return ++_earlyPings > MaxPingsPerSecond;
    }

    private bool IsThirdEarlyPing(long now, bool hasOpenStreams)
    {
        TimeSpan least = hasOpenStreams ? limits.KeepAliveMinTime : s_minIntervalWithoutCalls;
        bool isEarly = now - _lastClientPingAt < least.TotalMilliseconds;
        _lastClientPingAt = now;
        return isEarly && ++_earlyPings >= 3;
    }
}
