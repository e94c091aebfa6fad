using Quorate.Fairness;
using Quorate.Http.Listening;

namespace Quorate.Http.Http2;

/// <summary>
/// The open streams of a connection, and the ways in which a stream closes (RFC 9113 §5.1). The caller must hold the connection's
/// lock.
/// </summary>
/// <param name="limit">The listener's limit on connections and streams; null if it has none.</param>
internal sealed class StreamTable(Http2Server server, OutgoingFrameBuffer writer, ConnectionLimit? limit,
    ConnectionHeapBytes? footprint)
{
    private const int EntryBytes = 28;

    private readonly Dictionary<uint, Http2Stream> _open = [];

    /// <summary>
    /// The approximate memory of the table without the streams, in bytes. It never falls, and may be read without the lock.
    /// </summary>
    public long Bytes => (long)EntryBytes * _open.Capacity;

    public Dictionary<uint, Http2Stream>.ValueCollection Open => _open.Values;

    /// <summary>Whether the connection is ending, so that it accepts no more streams.</summary>
    public bool IsClosing { get; set; }

    /// <summary>Whether the client may open another stream.</summary>
    public bool HasRoom => !IsClosing && _open.Count < server.Limits.MaxStreams;

    public void Add(Http2Stream stream) => _open.Add(stream.Id, stream);

    /// <summary>
    /// Counts the memory of a new stream against the listener's limit, if there is one, until the stream closes. Returns false if
    /// the stream does not fit. Unlike the other methods, this one is called without the connection's lock.
    /// </summary>
    public bool TryCount(Http2Stream stream)
    {
        stream.IsCounted = limit?.TryAddStream(server.StreamSize) ?? true;
        footprint?.Add(stream.IsCounted ? server.StreamSize : 0);
        return stream.IsCounted;
    }

    /// <summary>Returns a stream; null if it is not open.</summary>
    public Http2Stream? Find(uint id) => _open.GetValueOrDefault(id);

    /// <summary>Closes a stream whose response is complete.</summary>
    public void Finish(Http2Stream stream) => Close(stream, isReset: false);

    /// <summary>Closes an open stream with RST_STREAM.</summary>
    public void Reset(Http2Stream stream, Http2Error error)
    {
        writer.WriteReset(stream.Id, error);
        Close(stream, isReset: true);
    }

    /// <summary>Closes a stream whose last frames the caller will write.</summary>
    public void Forget(Http2Stream stream) => Close(stream, isReset: true);

    /// <summary>Closes a stream that the client has reset. Returns the stream; null if it was not open.</summary>
    public Http2Stream? Cancel(uint id)
    {
        if (!_open.TryGetValue(id, out Http2Stream? stream))
        {
            return null;
        }

        stream.HasEnded = true;
        Close(stream, isReset: false);
        return stream;
    }

    /// <summary>Closes all streams because the connection has ended, and returns them.</summary>
    public Http2Stream[] CloseAll()
    {
        Http2Stream[] streams = [.. _open.Values];
        IsClosing = true;
        foreach (Http2Stream stream in streams)
        {
            stream.HasEnded = true;
            Close(stream, isReset: false);
        }

        return streams;
    }

    /// <summary>Closes a stream. If its request is incomplete, also tells the client to stop sending.</summary>
    /// <param name="isReset">True if a reset was already sent to the client.</param>
    private void Close(Http2Stream stream, bool isReset)
    {
        stream.IsClosed = true;
        if (_open.Remove(stream.Id) && stream.IsCounted)
        {
            limit?.Memory.RemoveStream(server.StreamSize);
            footprint?.Add(-server.StreamSize);
        }

        if (stream.Pending is { } pending)
        {
            stream.Pending = null;
            pending.Done?.TrySetException(new OperationCanceledException("the call has ended"));
        }

        stream.DropPart();
        if (!stream.IsStarted)
        {
            stream.ReleaseAll();
        }

        if (!stream.HasEnded && !isReset)
        {
            writer.WriteReset(stream.Id, Http2Error.None);
        }
    }
}
