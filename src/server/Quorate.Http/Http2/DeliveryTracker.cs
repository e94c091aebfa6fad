namespace Quorate.Http.Http2;

/// <summary>
/// Tells a stopping server whether a client has received its large responses. Sockets and proxies can hold megabytes that a
/// close would discard, so the only proof is the acknowledgement of a PING behind them. Small responses need none: they arrive
/// at once, and some idle clients answer no pings. The caller must hold the connection's lock.
/// </summary>
internal sealed class DeliveryTracker(FrameBuffer writer)
{
    /// <summary>In bytes.</summary>
    private const int LargeFrame = 8 * 1024;

    private long? _lastDataAt;
    private long? _lastLargeAt;

    // Counts of large frames. A ping carries its count negated, unlike the keepalive pings.
    private long _written;
    private long _pinged;
    private long _delivered;

    public void RecordData(int length)
    {
        _lastDataAt = Environment.TickCount64;
        if (length >= LargeFrame)
        {
            _lastLargeAt = _lastDataAt;
            _written++;
        }
    }

    public void RecordAcknowledgement(long payload) => _delivered = Math.Max(_delivered, -payload);

    /// <summary>Whether any response has advanced within this time.</summary>
    public bool HasProgressed(TimeSpan patience) => IsRecent(_lastDataAt, patience);

    /// <summary>Returns whether a recent large frame may still be in transit, and makes sure that a ping follows it.</summary>
    public bool Probe(TimeSpan patience)
    {
        bool isInTransit = _delivered < _written && IsRecent(_lastLargeAt, patience);
        if (isInTransit && _pinged < _written)
        {
            _pinged = _written;
            writer.WritePing(-_pinged);
        }

        return isInTransit;
    }

    private static bool IsRecent(long? time, TimeSpan patience) => Environment.TickCount64 - time < patience.TotalMilliseconds;
}
