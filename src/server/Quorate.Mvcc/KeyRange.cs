using System.ComponentModel;

namespace Quorate.Mvcc;

/// <summary>
/// A range of keys, in etcd's convention (spec 02 §1): an empty end means the single key <see cref="Start"/>; an end of one zero
/// byte means all keys from <see cref="Start"/> on; any other end is exclusive.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct KeyRange(byte[] Start, byte[] End)
{
    public bool IsSingleKey => End.Length == 0;

    public bool IsOpen => End is [0];

    /// <summary>
    /// The exclusive end of the range; null if the range has no end. For a single key it is empty, and is no usable bound.
    /// </summary>
    public byte[]? Below => IsOpen ? null : End;

    public bool Contains(ReadOnlySpan<byte> key) => IsSingleKey
        ? key.SequenceEqual(Start)
        : key.SequenceCompareTo(Start) >= 0 && (IsOpen || key.SequenceCompareTo(End) < 0);

    /// <summary>
    /// Returns the range end for all keys that begin with a prefix. If the prefix is empty or has only 0xff bytes, no key is
    /// above all of them, so the result is one zero byte, which means an open range.
    /// </summary>
    public static byte[] EndOfPrefix(ReadOnlySpan<byte> prefix)
    {
        for (int index = prefix.Length - 1; index >= 0; index--)
        {
            if (prefix[index] < 0xff)
            {
                byte[] end = prefix[..(index + 1)].ToArray();
                end[index]++;
                return end;
            }
        }

        return [0];
    }
}
