namespace Quorate.Http.Http2;

/// <summary>
/// Remembers closed streams of a connection. So it can tell frames that arrive late, which are harmless, from frames that violate
/// the protocol (RFC 9113 §5.1).
/// </summary>
internal sealed class ClosedStreams
{
    private const int MaxKnown = 1000;
    private const int MaxGaps = 16;
    private const int SetEntryBytes = 16;

    private readonly HashSet<uint> _unfinished = [];
    private readonly Queue<uint> _order = [];
    private readonly Queue<(uint First, uint Last)> _gaps = [];
    private uint _forgotten;

    /// <summary>The approximate memory of the remembered streams in bytes.</summary>
    public int Bytes => (sizeof(uint) * _order.Capacity) + (SetEntryBytes * _unfinished.Capacity);

    /// <summary>
    /// Records that the server closed a stream before the request was complete. More of the request may still arrive.
    /// </summary>
    public void Add(uint id)
    {
        _unfinished.Add(id);
        _order.Enqueue(id);
        if (_order.Count > MaxKnown)
        {
            uint oldest = _order.Dequeue();
            if (_unfinished.Remove(oldest))
            {
                _forgotten = Math.Max(_forgotten, oldest);
            }
        }
    }

    /// <summary>Records that the client has ended the stream as well.</summary>
    public void End(uint id) => _unfinished.Remove(id);

    /// <summary>
    /// Whether frames may still arrive that the client sent before it knew that the stream was closed. Only the latest closed
    /// streams are remembered, so this is assumed for all ids up to the highest one that was forgotten while its request was
    /// incomplete.
    /// </summary>
    public bool MayContinue(uint id) => _unfinished.Contains(id) || id <= _forgotten;

    /// <summary>
    /// Records the ids that the client has left out between its previous stream and a newly opened one; its ids normally rise by
    /// 2. Opening a stream implicitly closes those unused ones (RFC 9113 §5.1.1).
    /// </summary>
    public void Skip(uint last, uint opened)
    {
        if (opened > last + 2)
        {
            _gaps.Enqueue((last + 1, opened - 1));
            if (_gaps.Count > MaxGaps)
            {
                _gaps.Dequeue();
            }
        }
    }

    /// <summary>
    /// Whether the client has skipped a stream id without using it. Only the latest <c>MaxGaps</c> ranges of skipped ids are
    /// remembered.
    /// </summary>
    public bool WasSkipped(uint id) => _gaps.Any(gap => id >= gap.First && id <= gap.Last);
}
