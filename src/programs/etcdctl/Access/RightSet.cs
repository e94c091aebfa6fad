using System.Text;
using Google.Protobuf;
using Quorate.Client;

namespace Quorate.Etcdctl.Access;

/// <summary>The keys that some permissions allow to be read and written, whichever ranges they use to say so.</summary>
/// <remarks>
/// It is a sorted list of intervals that do not touch. Their bounds are strings with "r" or "w" followed by one character for
/// each byte of a key, so that one list holds both rights, and a character above all bytes can stand for an open end.
/// </remarks>
internal sealed class RightSet
{
    private const string OpenEnd = "\u0100";

    private readonly List<(string Start, string End)> _intervals = [];

    public RightSet(IEnumerable<KeyValuePair<KeyRange, Rights>> permissions)
    {
        foreach ((string start, string end) in permissions.SelectMany(each => IntervalsOf(each.Key, each.Value))
            .OrderBy(interval => interval.Start, StringComparer.Ordinal))
        {
            if (_intervals is [.., var last] && !IsBelow(last.End, start))
            {
                _intervals[^1] = (last.Start, Max(last.End, end));
            }
            else if (IsBelow(start, end))
            {
                _intervals.Add((start, end));
            }
        }
    }

    public bool IsEmpty => _intervals.Count == 0;

    /// <summary>Returns a string whose ordinal order is that of the bytes.</summary>
    public static string Sortable(ByteString key) => Encoding.Latin1.GetString(key.Span);

    public bool Covers(RightSet other) => other.Intersect(this)._intervals.SequenceEqual(other._intervals);

    /// <summary>Returns the rights that both sets have. Its time is linear only in the size of this set and the result.</summary>
    public RightSet Intersect(RightSet other)
    {
        var both = new RightSet([]);
        var byEnd = Comparer<(string Start, string End)>.Create((left, right) => string.CompareOrdinal(left.End, right.End));
        foreach ((string start, string end) in _intervals)
        {
            int found = other._intervals.BinarySearch(("", start), byEnd);
            for (int index = found < 0 ? ~found : found + 1;
                index < other._intervals.Count && IsBelow(other._intervals[index].Start, end); index++)
            {
                (string otherStart, string otherEnd) = other._intervals[index];
                both._intervals.Add((Max(start, otherStart), IsBelow(end, otherEnd) ? end : otherEnd));
            }
        }

        return both;
    }

    /// <summary>Returns permissions that allow exactly this set.</summary>
    public Dictionary<KeyRange, Rights> ToPermissions()
    {
        Dictionary<KeyRange, Rights> permissions = [];
        foreach ((string start, string end) in _intervals)
        {
            var range = new KeyRange(KeyOf(start), KeyOf(end[1..] == OpenEnd ? " \0" : end));
            permissions[range] = permissions.GetValueOrDefault(range) | (start[0] == 'r' ? Rights.Read : Rights.Write);
        }

        return permissions;

        static ByteString KeyOf(string bound) => ByteString.CopyFrom(bound[1..], Encoding.Latin1);
    }

    private static IEnumerable<(string Start, string End)> IntervalsOf(KeyRange range, Rights rights)
    {
        // Old releases of etcd have stored permissions with an empty key, which allow nothing (spec 03 §6.6).
        if (range.Key.IsEmpty)
        {
            yield break;
        }

        string start = Sortable(range.Key);
        string end = range.End.Span switch
        {
            [] => start + '\0',
            [0] => OpenEnd,
            _ => Sortable(range.End),
        };
        if (rights.HasFlag(Rights.Read))
        {
            yield return ('r' + start, 'r' + end);
        }

        if (rights.HasFlag(Rights.Write))
        {
            yield return ('w' + start, 'w' + end);
        }
    }

    private static bool IsBelow(string one, string other) => string.CompareOrdinal(one, other) < 0;

    private static string Max(string one, string other) => IsBelow(one, other) ? other : one;
}
