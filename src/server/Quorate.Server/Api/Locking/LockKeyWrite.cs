namespace Quorate.Server.Api.Locking;

/// <summary>A call's last write of its key in a queue. It either created the key or wrote it again.</summary>
/// <param name="Created">The key's creation revision, which is its place in the queue.</param>
/// <param name="Revision">The revision of the write.</param>
/// <param name="Version">The number of writes of the key, including this one.</param>
internal sealed record LockKeyWrite(long Created, long Revision, long Version)
{
    /// <summary>How many writes of the key this call has made.</summary>
    public long Writes { get; init; } = 1;

    /// <summary>Whether an older key is known to have existed at <see cref="Revision"/>.</summary>
    public bool HadPredecessor { get; init; }
}
