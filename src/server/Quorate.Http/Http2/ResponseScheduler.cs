using System.Numerics;

namespace Quorate.Http.Http2;

/// <summary>
/// Flow control for responses (RFC 9113 §5.2). Whenever the output buffer has room, it copies a piece of each waiting response in
/// turn. So no response blocks another, and a response whose client reads slowly uses no buffer. The caller must hold the
/// connection's lock.
/// </summary>
/// <param name="share">See <see cref="Http2Server.NextShare"/>.</param>
internal sealed class ResponseScheduler(OutgoingFrameBuffer writer, StreamTable streams, ShutdownDeliveryCheck delivery,
    long share)
{
    /// <summary>The size of every window in bytes until it is changed (RFC 9113 §6.9.2).</summary>
    public const int DefaultWindow = 65_535;

    /// <summary>
    /// The bytes that are left free in the output buffer for the headers of frames and TLS records. Without them, the content
    /// would just exceed a power of two, and the pool would return a buffer of twice the size.
    /// </summary>
    private const int Overhead = 1024;

    /// <summary>The size of the output buffer in bytes at which small responses wait too.</summary>
    private const int MaxUnsentSmall = 256 * 1024;

    /// <summary>The size of the output buffer in bytes at which large responses wait.</summary>
    private readonly int _maxUnsent = (1 << BitOperations.Log2((ulong)Math.Clamp(share, 16 << 10, 64 << 10))) - Overhead;

    /// <summary>Streams that have something to send and an open window. They take turns, one piece at a time.</summary>
    private readonly Queue<Http2Stream> _ready = [];
    private long _window = DefaultWindow;

    /// <summary>The window of a new stream in bytes, as the client has set it.</summary>
    public uint InitialWindow { get; private set; } = DefaultWindow;

    /// <summary>
    /// Whether the output buffer is below its limit for large and streamed responses, so that more of them may be added.
    /// </summary>
    public bool HasRoom => writer.Length < _maxUnsent;

    /// <summary>Whether this many bytes fit into one frame, into both windows and into the output buffer.</summary>
    public bool Fits(Http2Stream stream, int length) =>
        length <= Http2Frame.MaxPayload && length <= _window && length <= stream.SendWindow && writer.Length < MaxUnsentSmall;

    /// <summary>Adds a DATA frame, subtracts it from the windows, and returns the space for its payload.</summary>
    public Span<byte> AddData(Http2Stream stream, int length)
    {
        Span<byte> payload = writer.AddData(stream.Id, length);
        delivery.RecordData(length);
        _window -= length;
        stream.SendWindow -= length;
        return payload;
    }

    /// <summary>Applies a WINDOW_UPDATE of the connection.</summary>
    /// <exception cref="Http2Exception">The increment is 0.</exception>
    public void GrowConnectionWindow(uint count) =>
        _window = count > 0 ? Grow(_window, count) : throw new Http2Exception(Http2Error.Protocol, "the window is wrong");

    /// <summary>Applies a WINDOW_UPDATE of a stream. Returns false if the increment is 0.</summary>
    public bool GrowStreamWindow(Http2Stream stream, uint count)
    {
        stream.SendWindow = Grow(stream.SendWindow, count);
        Enqueue(stream);
        return count > 0;
    }

    /// <summary>Changes the initial window, and the windows of all open streams by the same amount.</summary>
    public void SetInitialWindow(uint size)
    {
        if (size == InitialWindow)
        {
            return;
        }

        foreach (Http2Stream stream in streams.Open)
        {
            stream.SendWindow = Grow(stream.SendWindow, (long)size - InitialWindow);
            Enqueue(stream);
        }

        InitialWindow = size;
    }

    /// <summary>Queues a stream for sending if it has something to send and its flow-control window is open.</summary>
    public void Enqueue(Http2Stream stream)
    {
        if (!stream.IsQueued && stream.Pending is { ColdLength: 0 } pending && (stream.SendWindow > 0 || pending.Left == 0))
        {
            stream.IsQueued = true;
            _ready.Enqueue(stream);
        }

        // Remove closed streams once they make up most of the queue. While the client reads nothing, the queue is not served, and
        // the streams that it cancels would pile up there.
        for (int left = _ready.Count > 2 * streams.Open.Count ? _ready.Count : 0; left > 0; left--)
        {
            if (_ready.Dequeue() is { IsClosed: false } open)
            {
                _ready.Enqueue(open);
            }
        }
    }

    /// <summary>Copies pieces of the waiting responses into the output buffer, as far as there is room.</summary>
    public void FillOutput()
    {
        while (HasRoom && _window > 0 && _ready.TryDequeue(out Http2Stream? stream))
        {
            stream.IsQueued = false;
            if (stream.Pending is not { ColdLength: 0 } pending)
            {
                continue;
            }

            // While other streams wait, a stream gets one frame per turn. If none waits, it may fill all the room in the output
            // buffer at once.
            int room = Math.Min(_maxUnsent - writer.Length, _ready.Count == 0 ? int.MaxValue : Http2Frame.MaxPayload);
            long count = Math.Min(Math.Min(pending.Left, room), Math.Min(_window, stream.SendWindow));
            try
            {
                for (int length; count > 0 && pending.ColdLength == 0; count -= length)
                {
                    length = (int)Math.Min(count, pending.Loaded.IsEmpty ? Http2Frame.MaxPayload : pending.Loaded.Length);
                    Copy(stream, pending, length);
                }
            }
            catch (Exception error)
            {
                // The body could not be read. If no part of it has gone out, the call can still report the error to the client.
                // If a part has, only a reset tells the client that the message is incomplete.
                pending.Error = error;
                stream.Pending = null;
                if (pending.HasBegun)
                {
                    streams.Reset(stream, CallEnding.ResetOf(stream));
                }

                pending.Done?.TrySetException(error);
                continue;
            }

            if (pending.ColdLength > 0)
            {
                pending.Done?.TrySetResult();
                continue;
            }

            if (pending.Left > 0)
            {
                Enqueue(stream);
                continue;
            }

            stream.Pending = null;
            if (pending.IsLast)
            {
                writer.WriteGrpcTrailers(stream.Id);
                streams.Finish(stream);
            }

            pending.Done?.TrySetResult();
        }
    }

    /// <summary>A client that grants more than the largest window gets the largest, and no error, as from etcd.</summary>
    private static long Grow(long window, long change) => Math.Min(window + change, int.MaxValue);

    private void Copy(Http2Stream stream, PendingBody pending, int length)
    {
        Span<byte> room = AddData(stream, length);
        bool isCopied = false;
        try
        {
            isCopied = pending.TryCopy(room);
        }
        finally
        {
            if (!isCopied)
            {
                writer.RemoveData(length);
                delivery.RecordData(-length);
                _window += length;
                stream.SendWindow += length;
            }
        }

        stream.NotePieceCopied();
    }
}
