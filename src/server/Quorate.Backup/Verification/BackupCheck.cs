using Quorate.Backup.Archive;
using Quorate.CommandLine;

namespace Quorate.Backup.Verification;

/// <summary>Checks a whole backup: each series, the gaps between successive series, and how old its latest state is.</summary>
internal static class BackupCheck
{
    /// <param name="maxAge">By how much the time of the latest state may differ from now; null for no limit.</param>
    /// <param name="say">Gets the findings, a line at a time.</param>
    public static Result Run(BackupCatalog catalog, TimeSpan? maxAge, TimeProvider time, Action<string> say,
        ProgressCallback progress)
    {
        // Take the time for the age of the backup now. The check may take long, and it sees only the files that were listed
        // before it began.
        DateTimeOffset listed = time.GetUtcNow();
        List<string> faults = [.. Readme.FindDamaged(catalog.Store)
            .Select(name => $"{catalog.Store.PathOf(name)} is damaged; nothing else depends on it")];
        BackupSeries? before = null;
        foreach (BackupSeries series in catalog.Histories)
        {
            var check = SeriesCheck.Run(series, progress);
            faults.AddRange(check.Faults);
            say(Describe(series, check));
            if (check.Faults.Count == 0 && series.Bases.Count > 0)
            {
                say(check.MatchedRevision > 0 ? $"  revision {check.MatchedRevision} has the cluster's hash"
                    : "  it has no hash of the cluster to compare");
            }

            if (series.Bases is [var first, ..])
            {
                if (before is not null)
                {
                    say(series.Head.Unexpected.Length > 0 || first.Revision <= before.End
                        ? $"gap: {series.Name} is not the continuation of {before.Name}, "
                            + "but of another cluster or of an older state"
                        : $"gap: from revision {before.End + 1} on nothing can be restored before {first.Revision}");
                }

                before = series;
            }
        }

        progress("");
        if (before is null)
        {
            return new Result([.. faults, "there is no base snapshot yet, so nothing can be restored"], null);
        }

        if (catalog.WhyUnexpected(catalog.Histories[^1]) is { } reason)
        {
            faults.Add($"{catalog.Histories[^1].Name} was not expected: {reason}. "
                + "Restore the series before it, or confirm it with `etcdutl backup accept`");
        }

        if (CompleteUntil(before) is { } complete)
        {
            TimeSpan age = listed - complete;
            string state = $"the latest state is that of {TimeText.Text(complete)}, {Text(age.Duration())} "
                + (age < TimeSpan.Zero ? "in the future" : "ago");
            say(state);
            if (age.Duration() > maxAge)
            {
                return new Result(faults, $"{state}, and --max-age is {Text(maxAge.Value)}");
            }
        }

        return new Result(faults, null);
    }

    private static string Describe(BackupSeries series, SeriesCheck check)
    {
        long first = series.Bases is [var file, ..] ? file.Revision : series.End;
        string verdict = check switch
        {
            { Faults.Count: > 0 } => "damaged",
            _ when series.Bases.Count == 0 => "cannot be restored without a base snapshot",
            _ => "whole",
        };
        return $"{series.Name}: revisions {first} to {series.End} of the cluster {series.Head.ClusterId:x}, "
            + $"{Count(series.Bases.Count, "base snapshot")}, {Count(series.Segments.Count, "segment")}: {verdict}";
    }

    /// <summary>
    /// Returns the time up to which a series has all changes. Returns null if its end is damaged, which the check of the series
    /// reports.
    /// </summary>
    private static DateTimeOffset? CompleteUntil(BackupSeries series)
    {
        try
        {
            return DateTimeOffset.FromUnixTimeMilliseconds(series.ReadEnd().Position.CompleteUntil);
        }
        catch (DamagedBackupException)
        {
            return null;
        }
    }

    private static string Count(int count, string noun) => count == 1 ? $"1 {noun}" : $"{count} {noun}s";

    private static string Text(TimeSpan time) => time switch
    {
        { TotalDays: >= 2 } => $"{(long)time.TotalDays} days",
        { TotalHours: >= 2 } => $"{(long)time.TotalHours} hours",
        { TotalMinutes: >= 2 } => $"{(long)time.TotalMinutes} minutes",
        _ => $"{(long)time.TotalSeconds} s",
    };

    /// <param name="Faults">A message for each fault. It is one if the newest series is unexpected.</param>
    /// <param name="Staleness">Says that the latest state is too old; null if it is not.</param>
    public sealed record Result(IReadOnlyList<string> Faults, string? Staleness)
    {
        public IReadOnlyList<string> All => Staleness is null ? Faults : [.. Faults, Staleness];
    }
}
