using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>One key or a range of keys.</summary>
public readonly record struct KeyRange
{
    private static readonly ByteString s_zero = ByteString.CopyFrom(0);

    internal KeyRange(ByteString key, ByteString end)
    {
        Key = key;
        End = end;
    }

    /// <summary>All keys.</summary>
    public static KeyRange All => new(s_zero, s_zero);

    /// <summary>The first key of the range.</summary>
    public EtcdBytes First => EtcdBytes.Of(Key);

    internal ByteString Key { get => field ?? ByteString.Empty; }

    internal ByteString End { get => field ?? ByteString.Empty; }

    public static implicit operator KeyRange(string key) => Single(key);

    public static implicit operator KeyRange(EtcdBytes key) => Single(key);

    public static implicit operator KeyRange(ReadOnlyMemory<byte> key) => Single(key);

    public static implicit operator KeyRange(ReadOnlySpan<byte> key) => Single(key);

    /// <summary>One key.</summary>
    public static KeyRange Single(EtcdBytes key) => new(key.Wire, ByteString.Empty);

    /// <summary>All keys with a prefix. An empty prefix stands for all keys.</summary>
    public static KeyRange Prefix(EtcdBytes prefix) => prefix.Wire.IsEmpty ? All
        : new(prefix.Wire, UnsafeByteOperations.UnsafeWrap(KeyRanges.EndOfPrefix(prefix.Wire.Span)));

    /// <summary>A key and all keys after it.</summary>
    public static KeyRange From(EtcdBytes key) => new(key.Wire.IsEmpty ? s_zero : key.Wire, s_zero);

    /// <summary>The keys from <paramref name="start"/> up to, but not including, <paramref name="end"/>.</summary>
    public static KeyRange Between(EtcdBytes start, EtcdBytes end) => new(start.Wire, end.Wire);

    /// <summary>Returns text such as "k", "[a, b)" or "[a, ...".</summary>
    public override string ToString() => End.Span switch
    {
        [] => $"{First}",
        [0] => $"[{First}, ...",
        _ => $"[{First}, {EtcdBytes.Of(End)})",
    };
}
