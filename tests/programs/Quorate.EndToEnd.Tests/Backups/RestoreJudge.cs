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
    /// The timestamp that the backup records for a change may be this many milliseconds late (two ticks of the backup's timer).
    /// If it is later than that, the restore must print a warning.
    /// </summary>
    private const long Tolerance = 2000;

    /// <summary>
    /// A backup is divided into numbered parts, called histories. A new history starts whenever the cluster is restored or wiped.
    /// This property is the number of the last history that the test passed to "etcdutl backup accept". The backup may delete
    /// histories with lower numbers.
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
    /// Restores the backup to a point in time, and checks the result. The given <c>Moment</c> is a period in which the cluster's
    /// state did not change, and <c>fraction</c> selects a time within that period. The restore request gives this time as the
    /// backup host's clock showed it, even if that clock was wrong. Returns null if the restore is rejected for a valid reason.
    /// </summary>
    public Restored? CheckTime(Moment moment, double fraction, bool keepsRevision = true)
    {
        long shown = moment.Start + moment.Offset + (long)((timeline.EndOf(moment) - moment.Start) * fraction);
        bool isCovered = IsCovered(moment) && timeline.Promises.All(promise => promise.Moment != moment);
        if (Try(new RequestedRestorePoint { Time = DateTimeOffset.FromUnixTimeMilliseconds(shown) }, keepsRevision, reason =>
            (timeline.IsNearClockStep(shown) && Says(reason, "clock", "has all changes only until"))
            || (!isCovered && Says(reason, "has no data for", "has all changes only until", "can be restored from revision")))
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
    /// Restores the backup to the revision that the cluster had at the given moment, and checks the result. A revision can occur
    /// twice in a backup if the cluster was restored in between. The request therefore also selects the part of the backup
    /// (--history), if that is known.
    /// </summary>
    public Restored? CheckRevision(Moment moment, bool keepsRevision = true)
    {
        var request = new RequestedRestorePoint { Revision = moment.State.Revision, History = timeline.HistoryOf(moment) };
        Moment[] same = [.. timeline.Moments.Where(each => each.State.Revision == request.Revision)];
        if (Try(request, keepsRevision, reason => Says(reason, "in several backup series")
            ? request.History is null && timeline.Last.Cluster > 1
            : !IsCovered(moment) && Says(reason, "is not in the backup", "has no series")) is not { } restored)
        {
            return null;
        }

        Compare(restored, request.History is null ? same : [.. same.Where(each => each.State.HasKeysOf(moment.State))]);
        return restored;
    }

    /// <summary>
    /// Restores the last state in the given part of the backup (--history), and checks that it equals the current state of the
    /// original cluster. Returns false if the restore warns that the restored users and roles may be inaccurate.
    /// </summary>
    public bool HasPresent(string history)
    {
        Restored restored = Try(new RequestedRestorePoint { History = history }, keepsRevision: true, _ => false)!;
        Compare(restored, [timeline.Last]);
        Assert.Empty(restored.Result.GuessedLeases);
        return !restored.Result.AreAccountsUncertain;
    }

    /// <summary>
    /// Restores the newest state in the backup, and checks that it equals the current state of the original cluster. If the
    /// original cluster was wiped or reset to an older state, the restore must be rejected instead.
    /// </summary>
    public void CheckLatest(bool hasGoneBack)
    {
        if (Try(new RequestedRestorePoint(), keepsRevision: true,
            reason => Says(reason, "was not expected") && timeline.Last.Cluster > 1) is { } restored)
        {
            Assert.False(hasGoneBack, "the state of a cluster that has gone back counts as the latest one");
            Compare(restored, [timeline.Last]);
        }
    }

    /// <summary>
    /// Checks that the oldest cluster state within the --keep retention period can still be restored. Also restores the last
    /// state before each wipe or restore of the cluster, unless "etcdutl backup accept" has allowed that state to expire.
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
            Restored restored = Try(new RequestedRestorePoint { History = last.History }, keepsRevision: true, _ => false)!;
            Compare(restored, [.. timeline.Moments.Skip(last.Moment.Index)]);
        }
    }

    /// <summary>
    /// Every restore prints a token that identifies the restored state. This method restores again with --point set to that
    /// token. Both restores must give the same data, unless the needed backup files are gone.
    /// </summary>
    public void CheckToken(Restored first)
    {
        log($"restore --point {first.Result.Token}");
        try
        {
            Restored second = restorer.Run(first.Result.Token);
            Assert.Equal((first.State.ToString(), first.Identity), (second.State.ToString(), second.Identity));
        }
        catch (BackupException error) when (Says(error.Message, "no longer has", "has no series", "lacks the newest files"))
        {
            log($"  refused: {error.Message}");
        }
    }

    private static bool Says(string reason, params string[] parts) =>
        parts.Any(part => reason.Contains(part, StringComparison.Ordinal));

    private Restored? Try(RequestedRestorePoint request, bool keepsRevision, Func<string, bool> isTrue)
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

    /// <param name="wanted">The restored keys and leases must match one of these recorded cluster states.</param>
    /// <param name="ofAccounts">
    /// The restored users and roles must match one of these recorded cluster states. If null, they must come from a state that
    /// also has the restored keys.
    /// </param>
    private void Compare(Restored restored, Moment[] wanted, Moment[]? ofAccounts = null)
    {
        ClusterState state = restored.State;
        Moment[] matching = [.. wanted.Where(moment => moment.State.HasKeysOf(state))];
        Require(matching.Length > 0, "keys");
        Require(matching.Any(moment => state.LeasesWithKeys.All(id => state.Leases.GetValueOrDefault(id)
            == (restored.Result.GuessedLeases.Contains(id) ? BackupRestore.DefaultLeaseSeconds : moment.State.Leases[id]))),
            "leases");

        // A restore may warn that its point in time, or its users and roles, may be inaccurate. Even then, the restored users and
        // roles must match some recorded state of the original cluster.
        bool hasDoubts = restored.Result.AreAccountsUncertain || restored.Point!.IsUncertain;
        Require((hasDoubts ? timeline.Moments : ofAccounts ?? matching)
            .Any(moment => moment.State.Accounts.SetEquals(state.Accounts)), "accounts");
        hasDoubts |= restored.Result.GuessedLeases.Count > 0;
        (Exact, WithDoubts) = hasDoubts ? (Exact, WithDoubts + 1) : (Exact + 1, WithDoubts);

        void Require(bool holds, string part) => Assert.True(holds,
            $"the restore has wrong {part}:\n{restored}\nwanted:\n{string.Join('\n', wanted.TakeLast(6))}");
    }
}
