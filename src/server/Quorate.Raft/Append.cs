using Quorate.Raft.Messages;

namespace Quorate.Raft;

/// <summary>
/// A batch to write to the log on disk. The host writes all batches in order. A batch without entries, hard state or snapshot
/// writes nothing; its messages only wait until the batches before it are durable.
/// </summary>
internal sealed class Append
{
    public required ulong Id { get; init; }

    public HardState? HardState { get; init; }

    public required IReadOnlyList<Entry> Entries { get; init; }

    /// <summary>
    /// A snapshot received from the leader. The host makes it durable before term, vote and commit index
    /// (<see cref="HardState"/>), and installs it before it applies any later entry.
    /// </summary>
    public Snapshot? Snapshot { get; init; }

    /// <summary>
    /// True if the host must sync the write to disk (fsync) before it sends <see cref="MessagesAfter"/>. False if there is
    /// nothing to write but, at most, a new commit index, which can be recovered from the other members. The commit of a
    /// configuration change is synced nevertheless.
    /// </summary>
    public bool MustSync { get; init; }

    /// <summary>Messages that the host may send only once this batch is durable.</summary>
    public required IReadOnlyList<Message> MessagesAfter { get; init; }
}
