namespace Quorate.Server.Api.Locking;

/// <summary>
/// The last write of its key by a Lock or Campaign call. The write either created the key in the lock's queue, or wrote an
/// existing one again.
/// </summary>
/// <param name="Created">The key's creation revision, which is its place in the queue.</param>
/// <param name="Revision">The revision of the write.</param>
/// <param name="Version">The number of writes of the key, including this one.</param>
internal sealed record LockKeyWrite(long Created, long Revision, long Version)
{
    /// <summary>How many writes of the key this call has made.</summary>
    public long Writes { get; init; } = 1;

    /// <summary>
    /// Whether an older key is known to have been ahead in the queue at <see cref="Revision"/>, so that nobody held the lock
    /// through this key then.
    /// </summary>
    public bool HadPredecessor { get; init; }
}
