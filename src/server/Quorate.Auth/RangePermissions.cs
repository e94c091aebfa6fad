using Quorate.Mvcc;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth;

/// <summary>
/// The keys that some roles allow to be read and written, with overlapping and adjacent ranges merged (spec 03 §6.6).
/// </summary>
internal sealed class RangePermissions
{
    private readonly List<(byte[] Start, byte[]? Below)> _read;
    private readonly List<(byte[] Start, byte[]? Below)> _write;

    public RangePermissions(IEnumerable<Role> roles)
    {
        Roles = [.. roles];
        _read = Join(RangesOf(Permission.Types.Type.Read));
        _write = Roles.All(role => role.KeyPermission.All(each => each.PermType == Permission.Types.Type.Readwrite))
            ? _read : Join(RangesOf(Permission.Types.Type.Write));
    }

    public IReadOnlyList<Role> Roles { get; }

    // These two are large and rarely needed, so they are built on first use.
    private EmptyRangeAccessRule EmptyRead => field ??= new(RangesOf(Permission.Types.Type.Read));

    private EmptyRangeAccessRule EmptyWrite => field ??= new(RangesOf(Permission.Types.Type.Write));

    /// <summary>Whether the permissions together allow every key of a range, which must not be empty.</summary>
    public static bool Cover(ReadOnlySpan<RangePermissions> all, KeyRange wanted, bool writes)
    {
        // The keys before "next" are allowed. The search ends when all in turn have failed to allow that one.
        byte[] next = wanted.Start;
        for (int index = 0, misses = 0; misses < all.Length; index = (index + 1) % all.Length, misses++)
        {
            if (all[index].Allows(next, writes, out byte[]? end))
            {
                if (end is null || wanted.IsSingleKey || wanted.Below?.AsSpan().SequenceCompareTo(end) <= 0)
                {
                    return true;
                }

                (next, misses) = (end, -1);
            }
        }

        return false;
    }

    /// <param name="ordersByEnd">
    /// True to decide on a range that cannot contain any key as etcd 3.7 does; false to decide as earlier versions do.
    /// </param>
    public bool MayRead(KeyRange range, bool ordersByEnd = true) =>
        range.Contains(range.Start) ? Cover([this], range, writes: false)
            : EmptyRead.Allows(range.Start, range.End, ordersByEnd);

    /// <inheritdoc cref="MayRead"/>
    public bool MayWrite(KeyRange range, bool ordersByEnd = true) =>
        range.Contains(range.Start) ? Cover([this], range, writes: true)
            : EmptyWrite.Allows(range.Start, range.End, ordersByEnd);

    /// <summary>Returns the readable parts of a range that is not a single key, in order.</summary>
    public IEnumerable<KeyRange> ReadableParts(KeyRange range)
    {
        foreach ((byte[] start, byte[]? below) in _read)
        {
            byte[] from = start.AsSpan().SequenceCompareTo(range.Start) > 0 ? start : range.Start;
            byte[]? to = below is not null && IsBelow(below, range.Below) ? below : range.Below;
            if (IsBelow(from, to))
            {
                yield return new KeyRange(from, to ?? [0]);
            }
        }

        static bool IsBelow(byte[] key, byte[]? end) => end is null || key.AsSpan().SequenceCompareTo(end) < 0;
    }

    /// <summary>
    /// Whether etcd 3.7 and earlier versions agree on whether the user may read and write a range. They can differ only for an
    /// empty range.
    /// </summary>
    public bool IsJudgedAlike(KeyRange range) =>
        MayRead(range, ordersByEnd: true) == MayRead(range, ordersByEnd: false)
        && MayWrite(range, ordersByEnd: true) == MayWrite(range, ordersByEnd: false);

    /// <summary>
    /// Returns the ranges of the permissions that allow one type of access, including the read-write ones. A permission of an
    /// unknown type is stored, but grants nothing.
    /// </summary>
    private IEnumerable<(byte[], byte[]?)> RangesOf(Permission.Types.Type type) => Roles.SelectMany(role => role.KeyPermission)
        .Where(each => each.PermType == type || each.PermType == Permission.Types.Type.Readwrite).Select(RangeOf);

    /// <summary>Whether a key is allowed. If so, so are all keys from there to <paramref name="below"/> (null for all).</summary>
    private bool Allows(byte[] key, bool writes, out byte[]? below)
    {
        List<(byte[] Start, byte[]? Below)> ranges = writes ? _write : _read;
        int low = 0, high = ranges.Count;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            (low, high) = ranges[middle].Start.AsSpan().SequenceCompareTo(key) <= 0 ? (middle + 1, high) : (low, middle);
        }

        below = low > 0 ? ranges[low - 1].Below : key;
        return below is null || key.AsSpan().SequenceCompareTo(below) < 0;
    }

    /// <summary>Merges ranges. It leaves out those with an empty key (see <see cref="EmptyKeyGrants"/>).</summary>
    private static List<(byte[] Start, byte[]? Below)> Join(IEnumerable<(byte[] Start, byte[]? Below)> ranges)
    {
        var joined = new List<(byte[] Start, byte[]? Below)>();
        foreach ((byte[] start, byte[]? below) in ranges
            .Where(range => range.Start.Length > 0).OrderBy(range => range.Start, Mvcc.Backing.ByteOrder.Instance))
        {
            if (joined.Count > 0 && (joined[^1].Below is null || start.AsSpan().SequenceCompareTo(joined[^1].Below) <= 0))
            {
                if (joined[^1].Below is not null && (below is null || below.AsSpan().SequenceCompareTo(joined[^1].Below) > 0))
                {
                    joined[^1] = (joined[^1].Start, below);
                }
            }
            else
            {
                joined.Add((start, below));
            }
        }

        return joined;
    }

    private static (byte[] Start, byte[]? Below) RangeOf(Permission permission)
    {
        byte[] key = permission.Key.ToByteArray(), end = permission.RangeEnd.ToByteArray();
        return end switch
        {
            [] => (key, After(key)),
            [0] => (key, null),
            _ => (key, end),
        };
    }

    /// <summary>Returns the smallest key that sorts after the given one, which is that key followed by a zero byte.</summary>
    private static byte[] After(byte[] key) => [.. key, 0];
}
