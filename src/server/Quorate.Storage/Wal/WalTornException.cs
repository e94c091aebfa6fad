namespace Quorate.Storage.Wal;

/// <summary>
/// A record is incomplete, and no later batch of synced records follows it in its segment, as when a crash has interrupted the
/// write. In the last segment, this is the only kind of damage that is repaired automatically.
/// </summary>
internal sealed class WalTornException(string message, long offset) : WalException(message)
{
    /// <summary>The offset of the incomplete record. Everything before it is intact.</summary>
    public long Offset => offset;
}
