using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Quorate.Admin.Plans;

/// <summary>
/// Together with its revision, identifies a plan that somebody has reviewed. The revision reveals the keys that were written
/// since, and the digest reveals everything else.
/// </summary>
/// <param name="Request">
/// A hash of the cluster's ID, the input, and each option that changes the plan. An option adds nothing at its default, so a
/// printed digest stays valid when a command gains one.
/// </param>
/// <param name="Keys">
/// A hash of which keys existed at the revision, because after a compaction, a deletion leaves no other trace. Writing the plan's
/// puts leaves it as it is. It is null if only the first half of a digest was given.
/// </param>
internal readonly record struct PlanDigest(ulong Request, ulong? Keys)
{
    /// <summary>Reads what <see cref="ToString"/> prints. Returns null for any other text.</summary>
    public static PlanDigest? Parse(string text) => text.Split('-', StringSplitOptions.RemoveEmptyEntries) switch
    {
        [var request] when ParseHalf(request) is { } first => new(first, null),
        [var request, var keys] when (ParseHalf(request), ParseHalf(keys)) is ({ } first, { } second) => new(first, second),
        _ => null,
    };

    public static ulong HashOf(ReadOnlySpan<byte> bytes) => Shorten(SHA256.HashData(bytes));

    /// <summary>Returns the first 64 bits of a hash.</summary>
    public static ulong Shorten(ReadOnlySpan<byte> hash) => BinaryPrimitives.ReadUInt64BigEndian(hash);

    /// <summary>Returns the hash of an option that is not at its default, to be combined with the others by XOR.</summary>
    public static ulong OfOption(string name, ReadOnlySpan<byte> value) => HashOf([.. Encoding.UTF8.GetBytes(name), 0, .. value]);

    public override string ToString() => Keys is null ? $"{Request:x16}" : $"{Request:x16}-{Keys:x16}";

    private static ulong? ParseHalf(string text) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong half) ? half : null;
}
