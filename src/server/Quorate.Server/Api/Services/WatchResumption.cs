namespace Quorate.Server.Api.Services;

/// <summary>Recognises that Go's client is still resuming its watches on a new stream.</summary>
/// <remarks>
/// It asks for one after another without a pause, each from a revision. If they do not all fit into this member, ending the
/// stream makes it start over at the next. Later, that would only disturb the running watches, and again at each attempt.
/// </remarks>
internal sealed class WatchResumption(bool isFromGo, TimeProvider time)
{
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(2);

    private long _lastRequest = time.GetTimestamp();

    public bool IsUnderWay { get; private set; } = isFromGo;

    public void NoteRequest(long startRevision)
    {
        IsUnderWay &= startRevision > 0 && time.GetElapsedTime(_lastRequest) < s_longestPause;
        _lastRequest = time.GetTimestamp();
    }
}
