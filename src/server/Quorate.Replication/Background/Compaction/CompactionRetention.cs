using System.Globalization;
using Quorate.Protocol.GoSyntax;

namespace Quorate.Replication.Background.Compaction;

/// <summary>How much history automatic compaction keeps: a period or a number of revisions (spec 03 §5.1).</summary>
/// <param name="Period">The period to keep; zero if a number of revisions is configured, or compaction is off.</param>
/// <param name="Revisions">The number of revisions to keep; 0 if a period is configured, or compaction is off.</param>
internal readonly record struct CompactionRetention(TimeSpan Period, long Revisions)
{
    private const long NanosecondsPerTick = 100;

    /// <summary>
    /// Parses --auto-compaction-mode and --auto-compaction-retention. Empty text turns compaction off. A whole number means hours
    /// in periodic mode, and revisions in revision mode. Any other text must be a duration, or a <see cref="FormatException"/> is
    /// thrown; in revision mode, its nanoseconds are the number of revisions.
    /// </summary>
    public static CompactionRetention Parse(string mode, string text)
    {
        bool isPeriodic = mode == "periodic";
        if (text.Length == 0)
        {
            return default;
        }

        if (long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long number) && number >= 0)
        {
            return isPeriodic ? Parse(mode, $"{number}h") : new(TimeSpan.Zero, number);
        }

        // In revision mode, refuse a duration in days ("d"), as etcd does. Its nanoseconds would be so many revisions that
        // compaction would silently be off.
        if (!Durations.TryParse(text, out TimeSpan duration) || (!isPeriodic && text.Contains('d', StringComparison.Ordinal)))
        {
            throw new FormatException($"error parsing CompactionRetention: time: invalid duration \"{text}\"");
        }

        return isPeriodic ? new(duration, 0) : new(TimeSpan.Zero, duration.Ticks * NanosecondsPerTick);
    }
}
