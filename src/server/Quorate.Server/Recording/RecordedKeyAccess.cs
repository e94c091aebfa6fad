using Google.Protobuf;
using Action = Quorate.Protocol.Observing.KeyAccess.Types.Action;

namespace Quorate.Server.Recording;

/// <summary>What one operation of a call did to a key or a range.</summary>
/// <param name="End">The exclusive end of the range, as in a request: empty for a single key, and a zero byte for no end.</param>
internal readonly record struct RecordedKeyAccess(Action Action, ByteString Key, ByteString End)
{
    /// <summary>The length in bytes above which a key is truncated in the record of a call.</summary>
    public const int MaxKey = 1024;

    /// <summary>The number of keys that a deletion has removed.</summary>
    public int Deleted { get; init; }

    /// <summary>The operation's part of the request of a transaction, in bytes.</summary>
    public int RequestBytes { get; init; }

    /// <summary>The operation's part of the response of a transaction, in bytes.</summary>
    public int ResponseBytes { get; init; }

    public bool IsTruncated => Key.Length > MaxKey || End.Length > MaxKey;

    /// <summary>
    /// The prefix under which the load of this access is counted: a single key itself, the prefix of a range that covers exactly
    /// one prefix, and for any other range the bytes with which both its key and its end begin.
    /// </summary>
    public ReadOnlySpan<byte> Scope => ScopeOf(Key.Span, End.Span);

    /// <inheritdoc cref="Scope"/>
    public static ReadOnlySpan<byte> ScopeOf(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
    {
        if (end.IsEmpty)
        {
            return key;
        }

        int common = key.CommonPrefixLength(end);
        bool endsPrefix = common < key.Length && end.Length == common + 1 && end[common] == key[common] + 1;
        return key[..(endsPrefix ? common + 1 : common)];
    }

    /// <summary>
    /// Shortens keys that are too long. It keeps one byte more than the maximum, which is how <see cref="IsTruncated"/>
    /// recognises them.
    /// </summary>
    public RecordedKeyAccess Truncate() => IsTruncated ? this with { Key = Truncate(Key), End = Truncate(End) } : this;

    /// <summary>
    /// Whether this access and the other one have a key in common. If their keys were truncated, true means only that they may
    /// have one.
    /// </summary>
    public bool Overlaps(in RecordedKeyAccess other) => other.EndsAfter(Key.Span) && EndsAfter(other.Key.Span);

    private static ByteString Truncate(ByteString key) =>
        key.Length > MaxKey ? ByteString.CopyFrom(key.Span[..(MaxKey + 1)]) : key;

    private bool EndsAfter(ReadOnlySpan<byte> key) => End.Span switch
    {
        [] => key.SequenceCompareTo(Key.Span) <= 0,
        [0] => true,
        { Length: > MaxKey } => key.SequenceCompareTo(End.Span) <= 0,
        _ => key.SequenceCompareTo(End.Span) < 0,
    };
}
