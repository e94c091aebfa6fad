namespace Quorate.Server.Peers;

/// <summary>
/// Decides when the process of a peer seems to have ended: its streams have closed, and each of its URLs has refused a connection
/// since. One refusal is not enough, because a URL may never have worked. It is thread-safe.
/// </summary>
internal sealed class PeerExitDetector
{
    private readonly Lock _lock = new();
    private readonly HashSet<string> _refusing = [];
    private int _streams;

    /// <summary>
    /// Whether a stream from the peer has ever opened, and <see cref="Refused"/> has not returned true since the last one did. So
    /// a peer that never ran is not reported as stopped, and one stop is reported only once.
    /// </summary>
    private bool _hasRun;

    public bool HasStream => Volatile.Read(ref _streams) > 0;

    public void StreamOpened()
    {
        lock (_lock)
        {
            _streams++;
            _hasRun = true;
            _refusing.Clear();
        }
    }

    public void StreamClosed()
    {
        lock (_lock)
        {
            _streams--;
        }
    }

    /// <summary>
    /// Records that a URL has refused a connection. Returns true if this completes the evidence that the peer has stopped, and
    /// then not again until a new stream has opened.
    /// </summary>
    public bool Refused(string url, IReadOnlyList<string> urls)
    {
        lock (_lock)
        {
            if (_streams > 0 || !_hasRun)
            {
                return false;
            }

            _refusing.Add(url);
            _hasRun = !urls.All(_refusing.Contains);
            return !_hasRun;
        }
    }
}
