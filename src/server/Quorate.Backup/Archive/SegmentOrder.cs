namespace Quorate.Backup.Archive;

/// <summary>
/// Puts the segments of a history in order. After a rollback, version 0.2.0 overlooked the numbered segments and continued its
/// own. So old segments can come before, between and after the numbered ones, and one file can be needed in several places.
/// </summary>
internal static class SegmentOrder
{
    /// <summary>All numbered segments, and old ones wherever those lack revisions.</summary>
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

    /// <summary>Old segments were written again with further changes, and an interruption may have left both files.</summary>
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
