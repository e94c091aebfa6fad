using System.Globalization;

namespace Quorate.Storage.Wal;

/// <summary>
/// The file name of a segment. It consists of the segment's sequence number and the index that followed the log's last entry when
/// the segment was started, which is 0 for the first segment (spec 05 §1).
/// </summary>
internal readonly record struct WalSegmentName(ulong Sequence, ulong Index)
{
    private const string Suffix = ".wal";

    public static bool TryParse(string name, out WalSegmentName segment)
    {
        segment = default;
        if (name.Length != 33 + Suffix.Length || name[16] != '-' || !name.EndsWith(Suffix, StringComparison.Ordinal)
            || !ulong.TryParse(name.AsSpan(0, 16), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture,
            out ulong sequence)
            || !ulong.TryParse(name.AsSpan(17, 16), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture,
            out ulong index))
        {
            return false;
        }

        segment = new WalSegmentName(sequence, index);
        return true;
    }

    public override string ToString() => $"{Sequence:x16}-{Index:x16}{Suffix}";
}
