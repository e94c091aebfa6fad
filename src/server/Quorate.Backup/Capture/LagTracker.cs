using Quorate.Backup.Archive;

namespace Quorate.Backup.Capture;

/// <summary>
/// Tracks how far a backup is behind its cluster. The backup asks the cluster for its current revision at intervals. Once the
/// watch has delivered that revision, the backup has every change that was made before it asked. This holds whatever the cause of
/// a delay is: the process, its disk, the network or the member.
/// </summary>
/// <param name="complete">The initial value of <c>Complete</c>: a moment before which all changes have been received.</param>
/// <param name="first">The revision that the cluster had when the backup connected.</param>
internal sealed class LagTracker(BackupTime complete, long first, TimeSpan tick)
{
    private readonly Queue<(BackupTime Time, long Revision)> _waiting = new();

    /// <summary>Every change that was made before this moment has been received.</summary>
    public BackupTime Complete { get; private set; } = complete;

    /// <summary>
    /// The number of consecutive calls of <c>Check</c> that found the cluster ahead of the backup, with no change received in
    /// between.
    /// </summary>
    public int FruitlessChecks { get; private set; }

    /// <summary>
    /// Records that the cluster was at a revision when it was asked, and which revision the backup has received by now.
    /// </summary>
    public void Check(BackupTime asked, long revision, long received)
    {
        int fruitless = FruitlessChecks;
        _waiting.Enqueue((asked, revision));
        Receive(received);
        FruitlessChecks = _waiting.Count == 0 ? 0 : fruitless + 1;
    }

    public void Receive(long revision)
    {
        FruitlessChecks = 0;
        while (_waiting.TryPeek(out (BackupTime Time, long Revision) check) && check.Revision <= revision)
        {
            Complete = _waiting.Dequeue().Time;
        }
    }

    /// <summary>
    /// Returns the earliest time at which a revision that arrives late may have been made, in milliseconds since 1970 by the
    /// present setting of the host's clock. A revision is late if it existed before the backup connected, or if <c>Complete</c>
    /// is more than two ticks (intervals between checks) ago. Returns 0 for a revision that is not late.
    /// </summary>
    public long NotBefore(long revision, BackupTime now)
    {
        // Use the larger delay of the two clocks. The steady clock misses the time in which the host was suspended, and the
        // host's clock may have been set back.
        long delay = Math.Max(now.Wall - Complete.Wall, now.Steady - Complete.Steady);
        return revision <= first || delay > 2 * tick.TotalMilliseconds ? Math.Max(now.Wall - delay, 1) : 0;
    }
}
