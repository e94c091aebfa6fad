namespace Quorate.Mvcc.Indexing;

/// <summary>A revision in eight bytes: 36 bits for the main revision, 27 for the sub-revision, and one for a tombstone.</summary>
internal static class PackedRevision
{
    private const int MainShift = 28;
    private const int MaxSub = (1 << (MainShift - 1)) - 1;

    public static bool Fits(Revision revision) =>
        revision is { Main: >= 0 and < 1L << (64 - MainShift), Sub: >= 0 and <= MaxSub };

    /// <summary>
    /// Packs a revision into eight bytes. The result is never 0 for a tombstone, so 0 can stand for "no tombstone".
    /// </summary>
    public static ulong Encode(Revision revision) =>
        ((ulong)revision.Main << MainShift) | ((uint)revision.Sub << 1) | (revision.IsTombstone ? 1u : 0);

    public static Revision Decode(ulong bits) => new((long)(bits >> MainShift), (int)(bits >> 1) & MaxSub, (bits & 1) != 0);
}
