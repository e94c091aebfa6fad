namespace Quorate.Mvcc.Leasing;

/// <summary>A range that contains all keys of a lease. Adding a key widens it, but removing one does not narrow it.</summary>
internal sealed class KeyBounds
{
    private byte[] _lowest;
    private byte[] _highest;

    /// <param name="keys">At least one.</param>
    public KeyBounds(List<byte[]> keys)
    {
        _lowest = _highest = keys[0];
        keys.ForEach(Add);
    }

    public KeyRange Range => new(_lowest, [.. _highest, 0]);

    /// <summary>Whether a key at either end was removed, so that a new measurement may find a narrower range.</summary>
    public bool IsLoose { get; private set; }

    public void Add(byte[] key)
    {
        _lowest = key.AsSpan().SequenceCompareTo(_lowest) < 0 ? key : _lowest;
        _highest = key.AsSpan().SequenceCompareTo(_highest) > 0 ? key : _highest;
    }

    public void Remove(ReadOnlySpan<byte> key) => IsLoose |= key.SequenceEqual(_lowest) || key.SequenceEqual(_highest);

    /// <summary>
    /// Whether the bounds are small beside the keys of their lease. Others are not kept, because they can hold on to removed
    /// keys, whose memory nothing counts.
    /// </summary>
    public bool IsWorthKeeping(long keyBytes) => _lowest.Length + _highest.Length <= keyBytes / 8;
}
