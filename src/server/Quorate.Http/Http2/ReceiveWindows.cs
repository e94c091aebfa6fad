namespace Quorate.Http.Http2;

/// <summary>
/// Flow control for the data that the client sends (RFC 9113 §5.2). The caller must hold the connection's lock.
/// </summary>
internal sealed class ReceiveWindows(FrameWriter writer)
{
    /// <summary>The size of the window of each stream in bytes.</summary>
    public const int StreamWindow = 1 << 20;

    /// <summary>The size of the window of the whole connection in bytes.</summary>
    public const int ConnectionWindow = 4 << 20;

    private long _window = ConnectionWindow;
    private long _unacknowledged;

    /// <summary>Subtracts received bytes from the windows.</summary>
    /// <param name="stream">Null for data that belongs to no open stream.</param>
    /// <exception cref="Http2Exception">The client has exceeded a window.</exception>
    public void Spend(Http2Stream? stream, int count)
    {
        _window -= count;
        if (stream is not null)
        {
            stream.ReceiveWindow -= count;
            stream.Unread += count;
        }

        if (_window < 0 || stream?.ReceiveWindow < 0)
        {
            throw new Http2Exception(Http2Error.FlowControl, "more data than there is room for");
        }
    }

    /// <summary>Returns bytes to the window of the connection. The client is informed once they add up to a quarter.</summary>
    public void RefillConnection(long count)
    {
        _unacknowledged += count;
        if (_unacknowledged >= ConnectionWindow / 4)
        {
            writer.WriteWindowUpdate(0, _unacknowledged);
            _window += _unacknowledged;
            _unacknowledged = 0;
        }
    }

    /// <summary>Returns bytes to the window of a stream. The client is informed once they add up to a quarter.</summary>
    public void RefillStream(Http2Stream stream, int count)
    {
        stream.Unread -= count;
        stream.Unacknowledged += count;
        if (!stream.HasEnded && stream.Unacknowledged >= StreamWindow / 4)
        {
            writer.WriteWindowUpdate(stream.Id, stream.Unacknowledged);
            stream.ReceiveWindow += stream.Unacknowledged;
            stream.Unacknowledged = 0;
        }
    }
}
