using Quorate.Mvcc;

namespace Quorate.Replication.Applying;

/// <summary>
/// The rule by which writes keep pace with one compaction, which may free nothing before its end. It is a pure function of the
/// bytes written, the room that is left and the compaction's progress.
/// </summary>
/// <remarks>
/// A compaction frees none of what is written while it runs, so it must leave room for the next one. The room is therefore spread
/// evenly over the rest of its work plus half a scan, or a whole one if the next compaction waits already, and each step grants
/// the writes its part. Each grant is a fraction of the room that is really left, so the room never reaches zero, and no wrong
/// estimate or sudden loss of room stops the grants.
/// </remarks>
/// <param name="Start">The count of written bytes when the compaction began.</param>
internal readonly record struct CompactionBrake(long Start)
{
    /// <summary>The share of the room that writes may use ahead of the grants, so that a burst does not wait.</summary>
    private const double Burst = 1.0 / 4;

    /// <summary>The work of cleaning the index, as a share of the scan's. It is taken from the part of the next scan.</summary>
    private const double IndexWork = 1.0 / 8;

    /// <summary>The count of written bytes that the writes may reach.</summary>
    private double Limit { get; init; } = Start;

    /// <summary>The work for which room was granted, in bytes of the scan.</summary>
    private double Done { get; init; }

    /// <summary>The sum of the grants in bytes.</summary>
    public double Granted { get; private init; }

    /// <summary>The bytes that may still be written; zero or less if writes must wait.</summary>
    public long Allowance { get; private init; } = long.MaxValue;

    /// <summary>Whether the writes use so much of their grants that the scan must not pause.</summary>
    public bool IsPressing { get; private init; }

    /// <summary>Whether the writes have used over half of the burst, so that the scan goes before the commits.</summary>
    public bool IsBehind { get; private init; }

    /// <param name="written">A count of the bytes of all rows written, through any member.</param>
    /// <param name="room">The bytes that still fit after these.</param>
    public CompactionBrake Next(long written, long room, CompactionProgress progress)
    {
        double scan = Math.Max(progress.Read + progress.Unread, 1), horizon = scan * (progress.HasSuccessor ? 2 : 1.5);
        double done = Math.Max(progress.Read + (progress.Cleaned * IndexWork * scan), Done);
        if (room <= 0)
        {
            // There is nothing left to save, and the deletions that could make room must not wait.
            return this with { Done = done, Allowance = long.MaxValue, IsPressing = true, IsBehind = written > Start };
        }

        double grant = room * (done - Done) / Math.Max(horizon - Done, done - Done + 1), used = written - Start;
        double limit = Math.Min(Math.Max(Limit + grant, Start + (Burst * (room + used))), written + (Burst * room));
        return this with
        {
            Limit = limit,
            Done = done,
            Granted = Granted + grant,
            Allowance = (long)Math.Ceiling(limit - written),
            IsPressing = 8 * used > Granted + grant + (room / 8.0),
            IsBehind = limit - written < Burst * room / 2,
        };
    }
}
