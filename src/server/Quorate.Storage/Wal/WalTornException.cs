namespace Quorate.Storage.Wal;

/// <summary>
/// The last record of the last segment is incomplete, because a crash interrupted the write. This is the only kind of damage that
/// is repaired automatically.
/// </summary>
internal sealed class WalTornException(string message, long offset) : WalException(message)
{
    /// <summary>The offset of the incomplete record. Everything before it is intact.</summary>
    public long Offset => offset;
}
