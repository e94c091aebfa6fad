using Quorate.Fairness;

namespace Quorate.Http.Http2;

/// <summary>
/// Tells a stopping server whether a client has received its responses. Sockets and proxies can hold megabytes that a close
/// would discard, so the only proof is the acknowledgement of a PING behind them. Some idle clients answer pings late, so the
/// wait is in proportion to the data. The caller must hold the connection's lock.
/// </summary>
internal sealed class DeliveryTracker(FrameBuffer writer)
{
    /// <summary>In bytes. Less than this normally fits into the client's socket, and is not waited for.</summary>
    private const int MinAwaited = 64 * 1024;

    /// <summary>The bytes that get the full patience. In five seconds, that is about a megabit per second.</summary>
    private const double MaxAwaited = 512 * 1024;

    private long? _lastDataAt;

    // Offsets in the data of all responses. A ping carries its offset negated, unlike the keepalive pings.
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

    /// <summary>Whether any response has advanced within this time.</summary>
    public bool HasProgressed(TimeSpan patience) => Environment.TickCount64 - _lastDataAt < patience.TotalMilliseconds;

    /// <summary>Returns whether recent data may still be in transit, and makes sure that a ping follows it.</summary>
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
