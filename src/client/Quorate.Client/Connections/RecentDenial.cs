namespace Quorate.Client.Connections;

/// <summary>
/// Remembers that the cluster has denied a background task of a client, such as an election. No caller gets that error, so the
/// health check reports it. It is thread-safe.
/// </summary>
internal sealed class RecentDenial(TimeProvider time)
{
    /// <summary>A denied task tries again within four seconds. After this much silence, it has succeeded or ended.</summary>
    private static readonly TimeSpan s_memory = TimeSpan.FromSeconds(15);

    private volatile Tuple<string, long>? _last;

    /// <summary>The latest denial; null if there was none lately.</summary>
    public string? Text => _last is var (text, at) && time.GetElapsedTime(at) < s_memory ? text : null;

    public void Record(string text) => _last = new(text, time.GetTimestamp());
}
