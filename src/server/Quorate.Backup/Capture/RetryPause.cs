using Quorate.Protocol;

namespace Quorate.Backup.Capture;

/// <summary>The growing pauses between attempts to reach the cluster or the store.</summary>
internal static class RetryPause
{
    public static readonly TimeSpan First = TimeSpan.FromMilliseconds(250);
    public static readonly TimeSpan Longest = TimeSpan.FromSeconds(10);

    public static TimeSpan After(TimeSpan pause) => DoublingPause.After(pause, Longest, First);
}
