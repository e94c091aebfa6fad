using System.Globalization;
using Quorate.Storage.Files;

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

    /// <summary>Returns the segment that has an index, and all later ones. Throws if one of them is missing.</summary>
    public static List<WalSegmentName> ListFrom(IFileSystem files, string directory, ulong index)
    {
        List<WalSegmentName> all = [];
        if (files.DirectoryExists(directory))
        {
            foreach (string name in files.List(directory))
            {
                if (WalSegmentName.TryParse(name, out WalSegmentName segment))
                {
                    all.Add(segment);
                }
            }
        }

        if (all.Count == 0)
        {
            throw new WalException($"wal: file not found: {directory}");
        }

        // Index 0 selects all segments, even if the first ones were deleted.
        int first = index == 0 ? 0 : all.FindLastIndex(segment => segment.Index <= index);
        if (first < 0)
        {
            throw new WalException($"wal: file not found which matches the snapshot index '{index}': {directory}");
        }

        all.RemoveRange(0, first);
        for (int i = 1; i < all.Count; i++)
        {
            if (all[i].Sequence != all[i - 1].Sequence + 1)
            {
                throw new WalException(
                    $"wal: file sequence numbers (starting from {i}) do not increase continuously: {directory}/{all[i]}");
            }
        }

        return all;
    }

    public override string ToString() => $"{Sequence:x16}-{Index:x16}{Suffix}";
}
