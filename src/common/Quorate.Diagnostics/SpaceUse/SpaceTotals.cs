using Google.Protobuf;
using Quorate.Protocol.SpaceUse;

namespace Quorate.Diagnostics.SpaceUse;

/// <summary>
/// The counts and sizes of a <see cref="SpaceRow"/>, as a value that can be added and subtracted. Live bytes are those of the
/// keys' current revisions; history is all their other revisions.
/// </summary>
internal readonly record struct SpaceTotals(long Keys, long LiveBytes, long HistoryRevisions, long HistoryBytes)
{
    /// <summary>The estimated bytes that the database needs for a revision besides its key and value.</summary>
    public const int RevisionOverhead = 64;

    public const int MaxNameBytes = 1024;

    public long Bytes => LiveBytes + HistoryBytes;

    public static SpaceTotals operator +(SpaceTotals left, SpaceTotals right) => new(left.Keys + right.Keys,
        left.LiveBytes + right.LiveBytes, left.HistoryRevisions + right.HistoryRevisions, left.HistoryBytes + right.HistoryBytes);

    public static SpaceTotals operator -(SpaceTotals left, SpaceTotals right) => new(left.Keys - right.Keys,
        left.LiveBytes - right.LiveBytes, left.HistoryRevisions - right.HistoryRevisions, left.HistoryBytes - right.HistoryBytes);

    public static SpaceTotals Of(SpaceRow row) => new(row.Keys, row.LiveBytes, row.HistoryRevisions, row.HistoryBytes);

    public static SpaceTotals OfRevision(int keyLength, int valueLength, bool isLive)
    {
        long bytes = (long)RevisionOverhead + keyLength + valueLength;
        return isLive ? new SpaceTotals(1, bytes, 0, 0) : new SpaceTotals(0, 0, 1, bytes);
    }

    public SpaceRow ToRow(ReadOnlySpan<byte> name) => new()
    {
        Name = ByteString.CopyFrom(name[..Math.Min(name.Length, MaxNameBytes)]),
        NameTruncated = name.Length > MaxNameBytes,
        Keys = Keys,
        LiveBytes = LiveBytes,
        HistoryRevisions = HistoryRevisions,
        HistoryBytes = HistoryBytes,
    };
}
