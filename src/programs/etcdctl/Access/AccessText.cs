using Google.Protobuf;
using Quorate.Client;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.Access;

/// <summary>The spellings that a file of users and roles shares with the plan of its import.</summary>
internal static class AccessText
{
    private static readonly (string Name, long Bytes)[] s_units =
        [("GB", 1_000_000_000), ("GiB", 1 << 30), ("MB", 1_000_000), ("MiB", 1 << 20), ("kB", 1000), ("KiB", 1 << 10)];

    public static string Of(Rights rights) => rights.ToString().ToLowerInvariant();

    /// <summary>Returns the fields that describe a range in a file.</summary>
    public static (string Name, ByteString Key)[] FieldsOf(KeyRange range) => range switch
    {
        { End.IsEmpty: true } => [("key", range.Key)],
        _ when range == KeyRange.All => [("prefix", ByteString.Empty)],
        { End.Span: [0] } => [("fromKey", range.Key)],
        _ when range == KeyRange.Prefix(range.First) => [("prefix", range.Key)],
        _ => [("key", range.Key), ("end", range.End)],
    };

    public static string Of(KeyRange range) => range == KeyRange.All ? "all keys"
        : string.Join(' ', FieldsOf(range).Select(field => $"{field.Name} {GoText.Quote(field.Key.Span)}"));

    /// <summary>Returns the exact maximum of a limit. A size has a unit if it is a multiple of one.</summary>
    public static string Of(LimitKind kind, long max) =>
        kind is LimitKind.Bytes or LimitKind.ReadBytesPerSecond
        && max > 0 && Array.Find(s_units, unit => max % unit.Bytes == 0) is (not null, _) exact
            ? $"{max / exact.Bytes}{exact.Name}" : $"{max}";
}
