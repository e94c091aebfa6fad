namespace Quorate.Http.Http2;

/// <summary>
/// Flow control for the data that the client sends (RFC 9113 §5.2). The window of a stream reopens when its call reads. That of
/// the connection reopens as soon as data arrives, so streams that nobody reads block no others; the memory budget limits what
/// they hold. The caller must hold the connection's lock.
/// </summary>
internal sealed class ReceiveWindows(FrameBuffer writer)
{
    /// <summary>The size of the window of each stream in bytes.</summary>
    public const int StreamWindow = 1 << 20;

    /// <summary>The size of the window of the whole connection in bytes.</summary>
    public const int ConnectionWindow = 4 << 20;

    private long _unacknowledged;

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
        if (_unacknowledged < ConnectionWindow / 4)
        {
            return false;
        }

        writer.WriteWindowUpdate(0, _unacknowledged);
        _unacknowledged = 0;
        return true;
    }

    /// <summary>
    /// Returns bytes to the window of a stream. Once they add up to a quarter, tells the client and returns true.
    /// </summary>
    public bool Refill(Http2Stream stream, int count)
    {
        stream.Unacknowledged += count;
        if (stream.IsClosed || stream.HasEnded || stream.Unacknowledged < StreamWindow / 4)
        {
            return false;
        }

        writer.WriteWindowUpdate(stream.Id, stream.Unacknowledged);
        stream.ReceiveWindow += stream.Unacknowledged;
        stream.Unacknowledged = 0;
        return true;
    }
}
