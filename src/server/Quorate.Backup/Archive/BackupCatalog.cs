using Quorate.Backup.Archive.Records;
using Quorate.Backup.Stores;
using Quorate.CommandLine;

namespace Quorate.Backup.Archive;

/// <summary>
/// All series of a backup, as one listing of its store shows them. A series is a part of a cluster's history without a gap. A
/// running backup may add and delete files after the listing.
/// </summary>
internal sealed class BackupCatalog
{
    private BackupCatalog(IBackupStore store)
    {
        Store = store;
        All = [.. store.List(StoredFileNames.HistoryPrefix).Select(file => (Parts: file.Name.Split('/'), file.Length))
            .Where(file => file.Parts.Length == 2 && FileNames.NumberOfHistory(file.Parts[0]) > 0)
            .GroupBy(file => file.Parts[0])
            .Select(group => (Name: group.Key, History: new BackupSeries(store, FileNames.NumberOfHistory(group.Key),
                group.ToDictionary(file => file.Parts[1], file => file.Length))))
            .Where(each => each.Name == each.History.Name).Select(each => each.History).OrderBy(series => series.Number)];
        if (All.Select(series => series.FindLaterFormat()).OfType<string>().FirstOrDefault() is { } unknown)
        {
            throw new BackupException($"this version cannot read {unknown}, so it might miss the latest state. "
                + "Use the newer etcdutl that wrote the file, or move the file away if it is not part of the backup");
        }

        Histories = [.. All.Where(series => series.End > 0 || series.LastNumber > 0)];
        Restorable = [.. Histories.Where(series => series.Bases.Count > 0)];
    }

    public IBackupStore Store { get; }

    /// <summary>All series, oldest first, including those that have expired.</summary>
    public IReadOnlyList<BackupSeries> All { get; }

    /// <summary>
    /// The series that have not wholly expired, oldest first. They still have a segment or a base snapshot, or a file whose name
    /// shows that a segment was written.
    /// </summary>
    public IReadOnlyList<BackupSeries> Histories { get; }

    /// <summary>The series that have a base snapshot and so can be restored, oldest first.</summary>
    public IReadOnlyList<BackupSeries> Restorable { get; }

    /// <exception cref="BackupException">The store has no backup, or one that this version cannot read in full.</exception>
    public static BackupCatalog Load(IBackupStore store)
    {
        var catalog = new BackupCatalog(store);
        return catalog.All.Count > 0 || Readme.IsIn(store) ? catalog
            : throw new BackupException($"{store.Location} is not a backup: it was not made by `etcdutl backup run`"
                + (store.ListTop().Count == 0 ? ". It is empty; if it is a mount point, mount it" : ""));
    }

    /// <summary>
    /// Lists a store on which <see cref="Claim"/> has succeeded, so it need not be checked again for being a backup.
    /// </summary>
    public static BackupCatalog LoadClaimed(IBackupStore store) => new(store);

    /// <summary>Makes the caller the only writer of a backup, or of an empty store, until the result is disposed.</summary>
    /// <exception cref="BackupException">
    /// Another backup writes to the store, or the store is neither a backup nor empty.
    /// </exception>
    public static IDisposable Claim(IBackupStore store)
    {
        IReadOnlyList<string> names = store.ListTop();
        if (names.Count > 0 && !names.Any(name => FileNames.NumberOfHistory(name) > 0) && !Readme.IsIn(store))
        {
            throw new BackupException($"{store.Location} is not a backup, and is not empty: nothing was changed there");
        }

        IDisposable claim = store.Claim();
        try
        {
            Readme.Write(store);
            return claim;
        }
        catch
        {
            claim.Dispose();
            throw;
        }
    }

    /// <exception cref="BackupException">No series of that name exists, or it has no base snapshot to restore.</exception>
    public BackupSeries Find(string name) => Restorable.FirstOrDefault(series => series.Name == name)
        ?? throw new BackupException(
            $"the backup has no series {GoText.Quote(name)} to restore. It has:\n{Describe(Restorable)}");

    /// <summary>
    /// Returns the reason why a series seems to come from another cluster than the series before it, or from an older state of
    /// that cluster. Returns null if there is no sign of that, or if the operator has accepted the series.
    /// </summary>
    public string? WhyUnexpected(BackupSeries series)
    {
        if (series.IsAccepted)
        {
            return null;
        }

        if (series.LastNumber > 0)
        {
            // A series with segment numbers has the newer format, which records the reason in the header of each segment. So the
            // reason is known even in a copy that lacks the earlier series.
            return series.Head.Unexpected is { Length: > 0 } reason ? reason : null;
        }

        // Files of the old format, without segment numbers, do not record the reason. Compare with the previous series instead.
        if (Restorable.LastOrDefault(other => other.Number < series.Number) is not { } before)
        {
            return null;
        }

        long first = series.Bases is [var file, ..] ? file.Revision : series.End;
        return series.Head.ClusterId != before.Head.ClusterId || first <= before.End
            ? $"it is from a different cluster than {before.Name}, or from an older state of it"
            : WhyUnexpected(before);
    }

    /// <summary>Whether a series is superseded, because the operator has accepted a later one that can be restored.</summary>
    public bool IsReplaced(BackupSeries series) => Restorable.Any(later => later.Number > series.Number && later.IsAccepted);

    /// <summary>Records that the newest series replaces those before it. The store must be claimed.</summary>
    /// <exception cref="BackupException">The named series is not the newest one, or cannot be restored yet.</exception>
    public void Accept(string name, TimeProvider time)
    {
        BackupSeries series = Find(name);
        if (series != Histories[^1])
        {
            throw new BackupException($"only the newest series, {Histories[^1].Name}, can be accepted");
        }

        if (!series.IsAccepted)
        {
            if (series.Files.ContainsKey(FileNames.Accepted))
            {
                Store.Delete($"{name}/{FileNames.Accepted}");
            }

            var now = new BackupTime(time.GetUtcNow().ToUnixTimeMilliseconds(), 0);
            RecordFile.Write(Store, $"{name}/{FileNames.Accepted}", now, new FileHead { ClusterId = series.Head.ClusterId });
        }
    }

    /// <summary>
    /// Returns a line for each series with its --history flag, revisions and end time, so that an operator can choose one.
    /// </summary>
    public string Describe(IEnumerable<BackupSeries> histories) => string.Join('\n', histories.Select(series =>
    {
        string end;
        try
        {
            Position position = series.ReadEnd().Position;
            end = $"until {TimeText.Text(position.CompleteUntil)}"
                + (position.Sample.HasCount ? $", with {position.Sample.Count} keys at the end" : "");
        }
        catch (DamagedBackupException)
        {
            end = "its end is damaged";
        }

        return $"  --history {series.Name}: revisions {series.Bases[0].Revision} to {series.End}, {end}"
            + (WhyUnexpected(series) is null ? "" : " (unexpected)");
    })) is { Length: > 0 } lines ? lines : "  no base snapshot yet";
}
