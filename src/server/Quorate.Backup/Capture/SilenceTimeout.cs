namespace Quorate.Backup.Capture;

/// <summary>
/// Decides when the backup leaves a member that sends no changes although the cluster is ahead. The timeout doubles each time
/// that it expires, because every member may need longer than that to prepare a revision with millions of changes.
/// </summary>
internal sealed class SilenceTimeout
{
    private static readonly TimeSpan s_first = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_longest = 32 * s_first;

    private TimeSpan _timeout = s_first;
    private long _revision;

    /// <summary>Returns whether a silence is too long, and gives the next member more time if so.</summary>
    public bool TryExpire(TimeSpan silence)
    {
        bool hasExpired = silence > _timeout;
        _timeout *= hasExpired && _timeout < s_longest ? 2 : 1;
        return hasExpired;
    }

    /// <summary>
    /// Records the last complete revision, and resets the timeout if it has changed. Fragments of a revision are no progress,
    /// because the next member must send them again.
    /// </summary>
    public void Receive(long revision)
    {
        if (revision != _revision)
        {
            (_revision, _timeout) = (revision, s_first);
        }
    }
}
