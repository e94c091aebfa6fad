using Quorate.Raft.Messages;

namespace Quorate.Raft;

/// <summary>
/// A batch of work for the host (spec 08 §15). The host sends the messages at once. It writes the append to disk, in order, and
/// acknowledges it through <see cref="RaftNode.Appended"/>. It applies the committed entries and acknowledges them through
/// <see cref="RaftNode.Applied"/>.
/// </summary>
internal sealed class Ready
{
    /// <summary>The role or the leader changed.</summary>
    public bool SoftStateChanged { get; init; }

    /// <summary>Messages that may be sent before the append is durable.</summary>
    public required IReadOnlyList<Message> Messages { get; init; }

    /// <summary>Null if there is nothing to write and no message that must wait for the disk.</summary>
    public Append? Append { get; init; }

    /// <summary>Entries to apply. They are committed, and durable on this member.</summary>
    public required IReadOnlyList<Entry> Committed { get; init; }

    public required IReadOnlyList<ReadState> ReadStates { get; init; }
}
