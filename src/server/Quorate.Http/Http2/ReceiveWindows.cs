using System.Buffers.Binary;
using Quorate.Fairness;

namespace Quorate.Http.Http2;

/// <summary>
/// Flow control for the data that the client sends (RFC 9113 §5.2). The window of a stream opens when its call is admitted or
/// reads. That of the connection reopens as soon as data arrives, so streams that wait block no others. While many wait, new
/// streams start with a narrow window, so that the rest of a burst stays with the client. The caller must hold the connection's
/// lock.
/// </summary>
/// <param name="share">See <see cref="Http2Server.NextShare"/>.</param>
internal sealed class ReceiveWindows(FrameBuffer writer, StreamTable streams, MemoryBudget budget, long share)
{
    /// <summary>The largest initial window of a stream in bytes, except for HAProxy.</summary>
    public const int StreamWindow = 1 << 20;

    /// <summary>
    /// The initial window while many calls wait. It is not enforced, because data for the wider one may be in flight.
    /// </summary>
    public const int NarrowWindow = CountedBuffer.SmallSize;

    private const int ManyWaiting = 2;
    private const int LargestWindow = 4 << 20;
    private const int UnpacedStreamWindow = 16 << 20;
    private const int UnpacedConnectionWindow = 1 << 30;

    /// <summary>A client that uses half of its window within this time may be limited by it.</summary>
    private static readonly TimeSpan s_longRoundTrip = TimeSpan.FromMilliseconds(500);

    private long _unacknowledged;
    private long _reopenedAt;
    private int _waiting;
    private int _wideWindow = (int)Math.Clamp(share, 64 << 10, StreamWindow);
    private bool _isNarrow;
    private bool _isPaced = true;

    /// <summary>
    /// The window of the whole connection in bytes. A client can send this much before it learns of the narrow window, so it is
    /// large only while the client needs that.
    /// </summary>
    public long ConnectionWindow { get; private set; } = LeastWindow(share);

    /// <summary>The initial window of each stream in bytes. A request of this size needs no round trip.</summary>
    public int InitialWindow => _isNarrow ? NarrowWindow : _wideWindow;

    /// <summary>The bytes that a new stream may send before it gets a WINDOW_UPDATE.</summary>
    public int EnforcedWindow => Math.Max(_wideWindow, StreamWindow);

    /// <summary>
    /// Gives HAProxy windows that never close. While one of its streams cannot send, it reads nothing from that client, not even
    /// the window that a response needs. That response then keeps it from reading our WINDOW_UPDATE or PING. So it cannot be
    /// probed, and must be recognised beforehand. A client that is mistaken for it only has to fit its bursts into the budget.
    /// </summary>
    /// <param name="settings">The payload of the client's first SETTINGS frame.</param>
    public void AdaptTo(ReadOnlySpan<byte> settings)
    {
        if (IsFromHaproxy(settings))
        {
            writer.WriteSettings([(Http2Setting.InitialWindowSize, UnpacedStreamWindow)]);
            writer.WriteWindowUpdate(0, UnpacedConnectionWindow - ConnectionWindow);
            (_isPaced, _wideWindow, ConnectionWindow) = (false, UnpacedStreamWindow, UnpacedConnectionWindow);
        }
    }

    /// <summary>Counts received bytes. Returns true if that has written a WINDOW_UPDATE for the connection.</summary>
    /// <param name="stream">Null for data that belongs to no open stream.</param>
    /// <exception cref="Http2Exception">The client has exceeded the window of the stream.</exception>
    public bool Spend(Http2Stream? stream, int count)
    {
        if (stream is not null && (stream.ReceiveWindow -= count) < 0)
        {
            throw new Http2Exception(Http2Error.FlowControl, "the flow control window was exceeded");
        }

        _unacknowledged += count;
        if (_unacknowledged < ConnectionWindow / 2)
        {
            return false;
        }

        long window = _isPaced ? NextConnectionWindow() : ConnectionWindow;
        writer.WriteWindowUpdate(0, _unacknowledged + window - ConnectionWindow);
        (ConnectionWindow, _unacknowledged, _reopenedAt) = (window, 0, budget.Time.GetTimestamp());
        return true;
    }

    /// <summary>
    /// Returns bytes to the window of a stream. Once they add up to half of it, tells the client and returns true.
    /// </summary>
    public bool Refill(Http2Stream stream, int count)
    {
        stream.Unacknowledged += count;
        if (stream.IsClosed || stream.HasEnded || stream.Unacknowledged < InitialWindow / 2)
        {
            return false;
        }

        writer.WriteWindowUpdate(stream.Id, stream.Unacknowledged);
        stream.ReceiveWindow += stream.Unacknowledged;
        stream.Unacknowledged = 0;
        return true;
    }

    /// <summary>Changes the number of calls that wait for admission.</summary>
    public void CountWaiting(int change)
    {
        _waiting += change;
        if (!_isPaced || (_isNarrow ? _waiting > 0 : _waiting < ManyWaiting))
        {
            return;
        }

        _isNarrow = !_isNarrow;
        writer.WriteSettings([(Http2Setting.InitialWindowSize, (uint)InitialWindow)]);

        // The setting also narrows the open streams (RFC 9113 §6.9.2), so they need what was withheld from them.
        foreach (Http2Stream stream in streams.Open)
        {
            Refill(stream, 0);
        }
    }

    /// <summary>HAProxy first disables push, and still allows the server to open streams. gRPC's libraries do not.</summary>
    private static bool IsFromHaproxy(ReadOnlySpan<byte> settings)
    {
        bool disablesPushFirst = settings is [0, (byte)Http2Setting.EnablePush, 0, 0, 0, 0, ..];
        for (; disablesPushFirst && !settings.IsEmpty; settings = settings[Http2Frame.SettingLength..])
        {
            if (settings is [0, (byte)Http2Setting.MaxConcurrentStreams, .. var value])
            {
                return BinaryPrimitives.ReadUInt32BigEndian(value) > 0;
            }
        }

        return false;
    }

    private long NextConnectionWindow()
    {
        bool mayGrow = budget.Time.GetElapsedTime(_reopenedAt) < s_longRoundTrip && budget.Admission.Waiting <= _waiting;
        return Math.Clamp(mayGrow ? ConnectionWindow * 2 : ConnectionWindow / 4 * 3, LeastWindow(share), LargestWindow);
    }

    private static long LeastWindow(long share) => Math.Clamp(share, 256 << 10, LargestWindow);
}
