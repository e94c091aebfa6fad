namespace Quorate.Backup.Archive;

/// <summary>
/// Puts the segments of a series in order. Version 0.2.0 wrote segments of the old format, without numbers. After a rollback to
/// that version, it overlooked the numbered segments and continued its own. So old segments can come before, between and after
/// the numbered ones, and one old file can be needed in several places.
/// </summary>
internal static class SegmentSorter
{
    /// <summary>
    /// Returns all numbered segments in order, with old segments inserted wherever the numbered ones lack revisions.
    /// </summary>
    public static List<Segment> Arrange(IEnumerable<Segment> all)
    {
        ILookup<bool, Segment> byAge = all.ToLookup(segment => segment.IsOld);
        List<Segment> old = WithoutSuperseded(byAge[true]), arranged = [];
        long reached = -1;
        foreach (Segment next in byAge[false].OrderBy(each => (each.Number, each.After, each.Through)))
        {
            if (next.After > reached)
            {
                arranged.AddRange(old.Where(each =>
                    each.Through > reached && (each.After < next.After || each.Through == next.After)));
            }

            arranged.Add(next);
            reached = Math.Max(reached, next.Through);
        }

        arranged.AddRange(old.Where(each => each.Through > reached));
        return arranged;
    }

    /// <summary>
    /// Sorts old segments, and leaves out those that another one contains. The old format extended a segment by writing it again
    /// with further changes, and an interruption may have left both files.
    /// </summary>
    private static List<Segment> WithoutSuperseded(IEnumerable<Segment> old)
    {
        var segments = new List<Segment>();
        foreach (Segment each in old.OrderBy(each => (each.After, -each.Through)))
        {
            if (segments is not [.., var before] || each.After >= before.Through || each.Through > before.Through)
            {
                segments.Add(each);
            }
        }

        return segments;
    }
}
