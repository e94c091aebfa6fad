using Quorate.Backup.Archive;

namespace Quorate.Backup.Capture;

/// <summary>
/// Tracks how far a backup is behind its cluster. The backup asks the cluster for its revision at intervals. Once it has received
/// that revision, it has every change from before the question. This holds whatever the cause of a delay is: the process, its
/// disk, the network or the member.
/// </summary>
/// <param name="complete">The moment before which all changes have been received.</param>
/// <param name="first">The revision that the cluster had when the backup connected.</param>
internal sealed class LagTracker(BackupTime complete, long first, TimeSpan tick)
{
    private readonly Queue<(BackupTime Time, long Revision)> _waiting = new();

    /// <summary>Every change that was made before this moment has been received.</summary>
    public BackupTime Complete { get; private set; } = complete;

    /// <summary>The number of checks in a row that have found the cluster ahead, with no change received in between.</summary>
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
    /// Returns the earliest time at which a revision that arrives late may have been made, by the host's present clock. Returns 0
    /// if the revision arrives without notable delay.
    /// </summary>
    public long NotBefore(long revision, BackupTime now)
    {
        // Use the larger delay of the two clocks. The steady clock misses the time in which the host was suspended, and the
        // host's clock may have been set back.
        long delay = Math.Max(now.Wall - Complete.Wall, now.Steady - Complete.Steady);
        return revision <= first || delay > 2 * tick.TotalMilliseconds ? Math.Max(now.Wall - delay, 1) : 0;
    }
}
