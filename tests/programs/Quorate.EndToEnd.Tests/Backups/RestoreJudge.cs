using Quorate.Backup;
using Quorate.Backup.Archive;
using Quorate.Backup.Restore;
using static Quorate.EndToEnd.Tests.Backups.Restorer;
using static Quorate.EndToEnd.Tests.Backups.Timeline;

namespace Quorate.EndToEnd.Tests.Backups;

/// <summary>
/// Restores backups and compares them with the recorded states of the cluster. The test fails if a restore differs without
/// printing a warning, or is rejected without a valid reason.
/// </summary>
/// <param name="keep">The value of --keep, in milliseconds.</param>
internal sealed class RestoreJudge(Restorer restorer, Timeline timeline, HostClock clock, long keep, Action<string> log)
{
    /// <summary>
    /// How many milliseconds late the backup may timestamp a change without a warning: two ticks of the backup's timer.
    /// </summary>
    private const long Tolerance = 2000;

    /// <summary>
    /// The number of the newest backup history that the operator has accepted. Older histories may be deleted. The backup starts
    /// a new history whenever the cluster is restored or wiped.
    /// </summary>
    public int Accepted { get; set; }

    /// <summary>The number of restores that printed no warning about possible differences from the requested state.</summary>
    public int Exact { get; private set; }

    public int WithDoubts { get; private set; }

    public int Refused { get; private set; }

    /// <summary>
    /// Whether a restore to the given moment must succeed: the backup was recording the cluster at that time, and the moment is
    /// within the --keep retention period.
    /// </summary>
    public bool IsCovered(Moment moment) => timeline.HistoryOf(moment) is not null && moment.Start >= clock.Now - keep;

    /// <summary>
    /// Restores to a time that the host's clock showed during the given moment (a period with one cluster state). Returns null if
    /// the restore is rejected for a valid reason.
    /// </summary>
    public Restored? CheckTime(Moment moment, double fraction, bool keepsRevision = true)
    {
        long shown = moment.Start + moment.Offset + (long)((timeline.EndOf(moment) - moment.Start) * fraction);
        bool isCovered = IsCovered(moment) && timeline.Promises.All(promise => promise.Moment != moment);
        if (Try(new RestoreRequest { Time = DateTimeOffset.FromUnixTimeMilliseconds(shown) }, keepsRevision, reason =>
            (timeline.IsNearClockStep(shown) && Says(reason, "clock", "has all changes only until"))
            || (!isCovered && Says(reason, "has nothing of", "has all changes only until", "can be restored from revision")))
            is not { } restored)
        {
            return null;
        }

        Moment[] then = [.. timeline.At(shown, Tolerance)];
        Moment[] untilThen = [.. timeline.Moments.Take(then.Max(each => each.Index) + 1)];
        Compare(restored, restored.Point!.IsUncertain ? untilThen : then, then);
        return restored;
    }

    /// <summary>
    /// Restores to the revision of the given moment and checks the result. Revisions can repeat after a cluster is restored, so
    /// the request also selects the moment's backup history, if known.
    /// </summary>
    public Restored? CheckRevision(Moment moment, bool keepsRevision = true)
    {
        var request = new RestoreRequest { Revision = moment.State.Revision, History = timeline.HistoryOf(moment) };
        Moment[] same = [.. timeline.Moments.Where(each => each.State.Revision == request.Revision)];
        if (Try(request, keepsRevision, reason => Says(reason, "in several histories")
            ? request.History is null && timeline.Last.Cluster > 1
            : !IsCovered(moment) && Says(reason, "is not in the backup", "has no history")) is not { } restored)
        {
            return null;
        }

        Compare(restored, request.History is null ? same : [.. same.Where(each => each.State.HasKeysOf(moment.State))]);
        return restored;
    }

    /// <summary>
    /// Checks that restoring the end of the given backup history yields the cluster's current state. Returns false if the restore
    /// warns that its users and roles may be inaccurate.
    /// </summary>
    public bool HasPresent(string history)
    {
        Restored restored = Try(new RestoreRequest { History = history }, keepsRevision: true, _ => false)!;
        Compare(restored, [timeline.Last]);
        Assert.Empty(restored.Result.GuessedLeases);
        return !restored.Result.AreAccountsUncertain;
    }

    /// <summary>
    /// Checks a restore of the latest state. The restore must be rejected if the cluster was wiped or reset to an older state,
    /// and must otherwise match the cluster.
    /// </summary>
    public void CheckLatest(bool hasGoneBack)
    {
        if (Try(new RestoreRequest(), keepsRevision: true,
            reason => Says(reason, "was not expected") && timeline.Last.Cluster > 1) is { } restored)
        {
            Assert.False(hasGoneBack, "the state of a cluster that has gone back counts as the latest one");
            Compare(restored, [timeline.Last]);
        }
    }

    /// <summary>
    /// Checks that the oldest moment within --keep, and the last state of each backup history, can still be restored.
    /// </summary>
    public void CheckRetention()
    {
        if (timeline.Moments.FirstOrDefault(IsCovered) is { } oldest)
        {
            CheckRevision(oldest);
        }

        foreach (Promise last in timeline.Promises.Reverse().DistinctBy(promise => promise.History)
            .Where(promise => FileNames.NumberOfHistory(promise.History) >= Accepted))
        {
            Restored restored = Try(new RestoreRequest { History = last.History }, keepsRevision: true, _ => false)!;
            Compare(restored, [.. timeline.Moments.Skip(last.Moment.Index)]);
        }
    }

    /// <summary>
    /// Repeats an earlier restore by passing its token to --point. Unless the needed backup files are gone, both restores must
    /// give the same data.
    /// </summary>
    public void CheckToken(Restored first)
    {
        log($"restore --point {first.Result.Token}");
        try
        {
            Restored second = restorer.Run(first.Result.Token);
            Assert.Equal((first.State.ToString(), first.Identity), (second.State.ToString(), second.Identity));
        }
        catch (BackupException error) when (Says(error.Message, "no longer has", "has no history", "lacks the newest files"))
        {
            log($"  refused: {error.Message}");
        }
    }

    private static bool Says(string reason, params string[] parts) =>
        parts.Any(part => reason.Contains(part, StringComparison.Ordinal));

    private Restored? Try(RestoreRequest request, bool keepsRevision, Func<string, bool> isTrue)
    {
        string time = request.Time is { } asked ? HostClock.Text(asked.ToUnixTimeMilliseconds()) : "";
        log($"restore history={request.History} revision={request.Revision} time={time}");
        try
        {
            return restorer.Run(request, keepsRevision);
        }
        catch (BackupException error) when (isTrue(error.Message)
            || (timeline.Promises.Count == 0 && Says(error.Message, "no base snapshot yet")))
        {
            log($"  refused: {error.Message.Split('\n')[0]}");
            Refused++;
            return null;
        }
    }

    /// <param name="wanted">The restored keys and leases must match one of these moments.</param>
    /// <param name="ofAccounts">
    /// The restored users and roles must match one of these moments; null to use the moments that match the keys.
    /// </param>
    private void Compare(Restored restored, Moment[] wanted, Moment[]? ofAccounts = null)
    {
        ClusterState state = restored.State;
        Moment[] matching = [.. wanted.Where(moment => moment.State.HasKeysOf(state))];
        Require(matching.Length > 0, "keys");
        Require(matching.Any(moment => state.LeasesWithKeys.All(id => state.Leases.GetValueOrDefault(id)
            == (restored.Result.GuessedLeases.Contains(id) ? BackupRestore.DefaultLeaseSeconds : moment.State.Leases[id]))),
            "leases");

        // Even if the restore warns that its point in time or its users are uncertain, the restored users and roles must match
        // some past or present state of the cluster.
        bool hasDoubts = restored.Result.AreAccountsUncertain || restored.Point!.IsUncertain;
        Require((hasDoubts ? timeline.Moments : ofAccounts ?? matching)
            .Any(moment => moment.State.Accounts.SetEquals(state.Accounts)), "accounts");
        hasDoubts |= restored.Result.GuessedLeases.Count > 0;
        (Exact, WithDoubts) = hasDoubts ? (Exact, WithDoubts + 1) : (Exact + 1, WithDoubts);

        void Require(bool holds, string part) => Assert.True(holds,
            $"the restore has wrong {part}:\n{restored}\nwanted:\n{string.Join('\n', wanted.TakeLast(6))}");
    }
}
