using Quorate.Fairness;

namespace Quorate.Http.Http2;

/// <summary>
/// Tells a stopping server whether a client has received its responses. Sockets and proxies can hold megabytes that closing the
/// connection would discard. The only proof of delivery is the acknowledgement of a PING that was sent after the data. Some idle
/// clients answer pings late, so the time to wait for it is in proportion to the amount of unconfirmed data. The caller must hold
/// the connection's lock.
/// </summary>
internal sealed class ShutdownDeliveryCheck(OutgoingFrameBuffer writer)
{
    /// <summary>
    /// With fewer unconfirmed bytes than this, the server does not wait, because they normally fit into the client's socket
    /// buffer.
    /// </summary>
    private const int MinAwaited = 64 * 1024;

    /// <summary>
    /// From this many unconfirmed bytes on, the server waits for the whole time that the caller allows. With five seconds, that
    /// assumes a client that reads about a megabit per second.
    /// </summary>
    private const double MaxAwaited = 512 * 1024;

    private long? _lastDataAt;

    // These are offsets in the data of all responses: how much was written, how much was written before the latest ping of Probe,
    // and how much the client has confirmed or is assumed to have received after a long pause. Such a ping carries its offset as
    // a negative number, which distinguishes it from the keepalive pings.
    private long _written;
    private long _pinged;
    private long _delivered;

    public void RecordData(int length)
    {
        long now = Environment.TickCount64;
        if (now - _lastDataAt > MemoryBudget.StallTime.TotalMilliseconds)
        {
            _delivered = _written;
        }

        _lastDataAt = now;
        _written += length;
    }

    public void RecordAcknowledgement(long payload) => _delivered = Math.Max(_delivered, -payload);

    /// <summary>Whether any response data was written to the output within the given time before now.</summary>
    public bool HasProgressed(TimeSpan patience) => Environment.TickCount64 - _lastDataAt < patience.TotalMilliseconds;

    /// <summary>
    /// Returns whether response data may still be in transit: at least <c>MinAwaited</c> bytes are unconfirmed, and the last were
    /// written within a share of <c>patience</c> that grows with their number. If so, it also writes a ping after that data,
    /// unless there is one already.
    /// </summary>
    public bool Probe(TimeSpan patience)
    {
        long unconfirmed = _written - _delivered;
        bool isInTransit = unconfirmed >= MinAwaited && HasProgressed(patience * Math.Min(1, unconfirmed / MaxAwaited));
        if (isInTransit && _pinged < _written)
        {
            _pinged = _written;
            writer.WritePing(-_pinged);
        }

        return isInTransit;
    }
}
