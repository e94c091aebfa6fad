using System.Buffers.Binary;
using Quorate.Fairness;

namespace Quorate.Http.Http2;

/// <summary>
/// Flow control for the data that the client sends (RFC 9113 §5.2). The window of a stream reopens when its call is admitted or
/// reads a request. The window of the connection reopens as soon as data arrives, so streams that wait do not block others. While
/// several calls wait for admission, new streams start with a narrow window, so that the rest of a burst of requests stays in the
/// client's memory. The caller must hold the connection's lock.
/// </summary>
/// <param name="share">See <see cref="Http2Server.NextShare"/>.</param>
internal sealed class ReceiveWindows(OutgoingFrameBuffer writer, StreamTable streams, MemoryBudget budget, long share)
{
    /// <summary>
    /// The largest initial window of a stream in bytes. A client that is recognized as HAProxy gets the larger
    /// <c>UnpacedStreamWindow</c> instead, to avoid the deadlock that <c>AdaptTo</c> describes.
    /// </summary>
    public const int StreamWindow = 1 << 20;

    /// <summary>
    /// The initial window in bytes while calls wait for admission. It is announced but not enforced, because the client may
    /// already have sent data for the wider window.
    /// </summary>
    public const int NarrowWindow = BudgetedBuffer.SmallSize;

    private const int ManyWaiting = 2;
    private const int LargestWindow = 4 << 20;
    private const int UnpacedStreamWindow = 16 << 20;
    private const int UnpacedConnectionWindow = 1 << 30;

    /// <summary>
    /// If a client uses half of the connection's window within this time, the window may be what limits its speed, and is allowed
    /// to grow.
    /// </summary>
    private static readonly TimeSpan s_longRoundTrip = TimeSpan.FromMilliseconds(500);

    private long _unacknowledged;
    private long _reopenedAt;
    private int _waiting;
    private int _wideWindow = (int)Math.Clamp(share, 64 << 10, StreamWindow);
    private bool _isNarrow;
    private bool _isPaced = true;

    /// <summary>
    /// The window of the whole connection in bytes. A client can send this much before it learns that streams have got the narrow
    /// window. So this window grows only while the client uses it up quickly, and shrinks otherwise.
    /// </summary>
    public long ConnectionWindow { get; private set; } = LeastWindow(share);

    /// <summary>
    /// The initial window of each stream in bytes. A client can send a request of this size without waiting for a WINDOW_UPDATE
    /// of its stream.
    /// </summary>
    public int InitialWindow => _isNarrow ? NarrowWindow : _wideWindow;

    /// <summary>
    /// The bytes that the server accepts on a new stream before it has sent a WINDOW_UPDATE for it. This can exceed
    /// <c>InitialWindow</c>, because the client may have sent data before it learned of a smaller window.
    /// </summary>
    public int EnforcedWindow => Math.Max(_wideWindow, StreamWindow);

    /// <summary>
    /// Gives HAProxy windows that are so large that they practically never close, because flow control can deadlock with it.
    /// </summary>
    /// <remarks>
    /// While one of HAProxy's streams cannot send to this server, HAProxy reads nothing from the client behind it, not even the
    /// window update that a response needs. The blocked response then keeps it from reading this server's WINDOW_UPDATE or PING.
    /// So the deadlock cannot be probed or resolved, and HAProxy must be recognised beforehand by its settings. Another client
    /// that is mistaken for it is merely not slowed down, so its bursts have to fit into the memory budget.
    /// </remarks>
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
    public bool Spend(Http2Stream? stream, int count)
    {
        stream?.ReceiveWindow -= count;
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
    /// Returns bytes to the window of a stream. Once they add up to half of <c>InitialWindow</c>, writes a WINDOW_UPDATE and
    /// returns true, unless the stream is closed or its request has ended.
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

    /// <summary>
    /// Changes the number of the connection's calls that wait for admission. Once two wait, it announces the narrow initial
    /// window for streams, and once none waits, the wide one again. HAProxy always keeps its wide window.
    /// </summary>
    public void CountWaiting(int change)
    {
        _waiting += change;
        if (!_isPaced || (_isNarrow ? _waiting > 0 : _waiting < ManyWaiting))
        {
            return;
        }

        _isNarrow = !_isNarrow;
        writer.WriteSettings([(Http2Setting.InitialWindowSize, (uint)InitialWindow)]);

        // The setting also narrows the windows of open streams (RFC 9113 §6.9.2). Send them the updates that were held back as
        // too small, or their windows might stay closed.
        foreach (Http2Stream stream in streams.Open)
        {
            Refill(stream, 0);
        }
    }

    /// <summary>
    /// Recognises HAProxy by its first SETTINGS frame, which begins by disabling push and yet allows the server to open streams.
    /// The gRPC libraries do not send that combination.
    /// </summary>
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
