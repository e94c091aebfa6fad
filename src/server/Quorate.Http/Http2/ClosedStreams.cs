namespace Quorate.Http.Http2;

/// <summary>
/// Remembers closed streams of a connection. So it can tell frames that arrive late, which are harmless, from frames that violate
/// the protocol (RFC 9113 §5.1).
/// </summary>
internal sealed class ClosedStreams
{
    private const int MaxKnown = 1000;
    private const int MaxGaps = 16;

    private readonly HashSet<uint> _unfinished = [];
    private readonly Queue<uint> _order = [];
    private readonly Queue<(uint First, uint Last)> _gaps = [];
    private uint _forgotten;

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

    /// <summary>Whether frames may still arrive that the client sent before it knew that the stream was closed.</summary>
    public bool MayContinue(uint id) => _unfinished.Contains(id) || id <= _forgotten;

    /// <summary>Records the unused streams before a new one. Opening a stream closes them implicitly.</summary>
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

    /// <summary>Whether the client has skipped a stream id without using it.</summary>
    public bool WasSkipped(uint id) => _gaps.Any(gap => id >= gap.First && id <= gap.Last);
}
