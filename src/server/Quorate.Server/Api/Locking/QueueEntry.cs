namespace Quorate.Server.Api.Locking;

/// <summary>The write by which a call has entered a queue. It either created the key or wrote it again.</summary>
/// <param name="Created">The key's creation revision, which is its place in the queue.</param>
/// <param name="Revision">The revision of the write.</param>
/// <param name="Version">The number of writes of the key, including this one.</param>
internal sealed record QueueEntry(long Created, long Revision, long Version)
{
    /// <summary>Whether an older key is known to have existed at <see cref="Revision"/>.</summary>
    public bool HadPredecessor { get; init; }
}
