namespace Quorate.Mvcc;

/// <summary>
/// A range of keys, in etcd's convention (spec 02 §1): an empty end means the single key <see cref="Start"/>; an end of one zero
/// byte means all keys from <see cref="Start"/> on; any other end is exclusive.
/// </summary>
internal readonly record struct KeyRange(byte[] Start, byte[] End)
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
}
