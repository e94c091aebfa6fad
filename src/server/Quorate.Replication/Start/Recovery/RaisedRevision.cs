namespace Quorate.Replication.Start.Recovery;

/// <summary>
/// Chooses the first revision of a cluster that may lack acknowledged writes of an earlier one. Clients have seen the revisions
/// of those writes, and would miss changes or accept old fencing tokens if the numbers came again.
/// </summary>
/// <remarks>
/// The source does not know which clusters were made from it before, so the result grows with the clock, faster than a cluster
/// writes. It counts at that rate from a fixed date, which also orders clusters from different sources, and adds a margin. No
/// restore adds time that an earlier one has added already, so revisions stay below 10^14, which is all that Lua's JSON keeps
/// exactly. If the source is ahead of that count, or the clock is evidently wrong, the margin goes on top of a second count,
/// which begins at the source's last revision and time.
/// </remarks>
internal static class RaisedRevision
{
    private const long PerMillisecond = 100;

    /// <summary>It covers the writes that the source lacks if the clock tells nothing: two weeks at 1,600 a second.</summary>
    private const long Margin = 2_000_000_000;

    private static readonly DateTimeOffset s_firstDate = new(2025, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>A later clock is taken to be wrong. The first count is near 9 * 10^13 then.</summary>
    private static readonly DateTimeOffset s_lastDate = new(2053, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>It bounds what a wrong time, of the source or of this host, can add to the second count.</summary>
    private static readonly TimeSpan s_longestLead = TimeSpan.FromDays(30);

    /// <param name="last">The highest revision in the source.</param>
    /// <param name="written">When the source was last written.</param>
    public static long Above(long last, DateTimeOffset written, DateTimeOffset now)
    {
        long sinceDate = Math.Max(SinceDate(now), SinceDate(written)), sinceSource = last + Count(now - written);
        if (now > written && SinceDate(now) > 0 && sinceSource < sinceDate + Margin)
        {
            return sinceDate + Margin;
        }

        long least = Math.Max(sinceDate, last);
        return Math.Clamp(sinceSource, least, least + Count(s_longestLead)) + Margin;
    }

    /// <param name="last">The highest revision in a snapshot.</param>
    /// <param name="path">The snapshot's file; "-" for standard input.</param>
    public static long AboveFile(long last, string path, DateTimeOffset now) =>
        Above(last, TimeOfFile(path == "-" ? null : File.GetLastWriteTimeUtc(path), now), now);

    /// <summary>
    /// Returns when a file was written, as far as its date can be believed. Copies and archives give files any date, and an early
    /// or future one would start the cluster ahead of the clock. Such a file is taken to be a moment old.
    /// </summary>
    /// <param name="date">Null for a pipe.</param>
    public static DateTimeOffset TimeOfFile(DateTimeOffset? date, DateTimeOffset now) =>
        date is { } known && known > s_firstDate && known < now ? known : now.AddSeconds(-1);

    /// <summary>Whether a cluster that was restored or recovered a day ago, or later, has begun above this revision.</summary>
    public static bool IsBehindClock(long revision, DateTimeOffset now) =>
        revision < SinceDate(now) + Margin - Count(TimeSpan.FromDays(1));

    private static long SinceDate(DateTimeOffset time) => time > s_firstDate && time < s_lastDate ? Count(time - s_firstDate) : 0;

    private static long Count(TimeSpan time) => (long)time.TotalMilliseconds * PerMillisecond;
}
