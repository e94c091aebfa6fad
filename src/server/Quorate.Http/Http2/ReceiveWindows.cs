namespace Quorate.Http.Http2;

/// <summary>
/// Flow control for the data that the client sends (RFC 9113 §5.2). The window of a stream opens when its call is admitted or
/// reads. That of the connection reopens as soon as data arrives, so streams that wait block no others. While many wait, new
/// streams start with a narrow window, so that the rest of a burst stays with the client. The caller must hold the connection's
/// lock.
/// </summary>
/// <param name="budget">The limit of the memory budget in bytes.</param>
internal sealed class ReceiveWindows(FrameBuffer writer, StreamTable streams, long budget)
{
    /// <summary>The initial window of each stream in bytes. A request of this size needs no round trip.</summary>
    public const int StreamWindow = 64 * 1024;

    /// <summary>
    /// The initial window while many calls wait. It is not enforced, because data for the wider one may be in flight.
    /// </summary>
    public const int NarrowWindow = CountedBuffer.SmallSize;

    private const int ManyWaiting = 2;

    private long _unacknowledged;
    private int _waiting;
    private int _initial = StreamWindow;

    /// <summary>
    /// The window of the whole connection in bytes. A client can send this much before it learns of the narrow window, and the
    /// budget should hold that for a hundred clients at once.
    /// </summary>
    public int ConnectionWindow { get; } = (int)Math.Clamp(budget / 256, 256 << 10, 4 << 20);

    /// <summary>Counts received bytes. Returns true if that has written a WINDOW_UPDATE for the connection.</summary>
    /// <param name="stream">Null for data that belongs to no open stream.</param>
    /// <exception cref="Http2Exception">The client has exceeded the window of the stream.</exception>
    public bool Spend(Http2Stream? stream, int count)
    {
        if (stream is not null && (stream.ReceiveWindow -= count) < 0)
        {
            throw new Http2Exception(Http2Error.FlowControl, "more data than there is room for");
        }

        _unacknowledged += count;
        if (_unacknowledged < ConnectionWindow / 2)
        {
            return false;
        }

        writer.WriteWindowUpdate(0, _unacknowledged);
        _unacknowledged = 0;
        return true;
    }

    /// <summary>
    /// Returns bytes to the window of a stream. Once they add up to half of it, tells the client and returns true.
    /// </summary>
    public bool Refill(Http2Stream stream, int count)
    {
        stream.Unacknowledged += count;
        if (stream.IsClosed || stream.HasEnded || stream.Unacknowledged < _initial / 2)
        {
            return false;
        }

        writer.WriteWindowUpdate(stream.Id, stream.Unacknowledged);
        stream.ReceiveWindow += stream.Unacknowledged;
        stream.Unacknowledged = 0;
        return true;
    }

    /// <summary>Changes the number of calls that wait for admission. Returns true if that has written new settings.</summary>
    public bool CountWaiting(int change)
    {
        _waiting += change;
        if (_initial == StreamWindow ? _waiting < ManyWaiting : _waiting > 0)
        {
            return false;
        }

        _initial = _waiting > 0 ? NarrowWindow : StreamWindow;
        writer.WriteSettings([(Http2Setting.InitialWindowSize, (uint)_initial)]);

        // The setting also narrows the open streams (RFC 9113 §6.9.2), so they need what was withheld from them.
        foreach (Http2Stream stream in streams.Open)
        {
            Refill(stream, 0);
        }

        return true;
    }
}
