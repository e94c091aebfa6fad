using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;

namespace Quorate.Replication.Loop;

/// <summary>
/// Decides whether a follower has room for the entries in a message. If not, the message is dropped, and the leader sends the
/// entries again later. Nothing else slows the leader down: a follower acknowledges entries before it applies them, and a leader
/// sends as many uncommitted entries as its own memory allows. Only the member loop uses it.
/// </summary>
/// <remarks>
/// Dropping a message is always safe, but must not stop the cluster. So a follower without room drops entries only if those that
/// it has will be applied without them, or if it would otherwise exit.
/// </remarks>
internal sealed class FollowerBacklogLimit(MemberContext local, RaftLog log)
{
    private ulong _warnedTerm;

    /// <summary>
    /// Whether writes are waiting for disk space, or the disk is nearly full while the applier has at least 6 MiB of entries in
    /// its queue and further committed entries wait for it.
    /// </summary>
    private bool IsFillingDisk => local.Options.Disk is { } disk && (disk.Wait.Reason is not null
        || (disk.IsNearlyFull && log.Applying < Math.Min(log.Settled, log.Durable) && !log.HasCommitted(maxApplying: 6 << 20)));

    public bool Admits(Message message)
    {
        if (message is not { Type: MessageType.App, Entries.Count: > 0 })
        {
            return true;
        }

        bool fits = log.Bytes <= local.Options.MaxBacklogBytes;
        if (log.Applied < log.Committed)
        {
            return fits && !IsFillingDisk;
        }

        // A leader commits entries only together with one of its own term. A follower that has such an entry can therefore wait:
        // the follower with the shortest log of a quorum sees all of it committed, and then has room again.
        return fits || !OnlyAddsUncommitted(message) || (log.LastTerm < message.Term && HasRoomForEarlierTerms(message));
    }

    /// <summary>
    /// Whether a message does nothing but add to the uncommitted entries. Others commit or replace entries, or need a response,
    /// by which the leader learns where this log ends.
    /// </summary>
    private bool OnlyAddsUncommitted(Message message) => log.LastIndex > log.Committed && message.Commit <= log.Committed
        && (message.Index, message.LogTerm) == (log.LastIndex, log.LastTerm);

    /// <summary>
    /// A new leader may need this member to store all entries that it has inherited. They may exceed the log's usual share of the
    /// heap, but not so far that the member could no longer start. The leader must then commit them with other members.
    /// </summary>
    private bool HasRoomForEarlierTerms(Message message)
    {
        if (log.Bytes <= local.Options.Heap.LargestLog || message.Entries[^1].Term == message.Term)
        {
            return true;
        }

        if (_warnedTerm != message.Term)
        {
            _warnedTerm = message.Term;
            local.Log.Warn("the leader's uncommitted entries do not fit into memory; "
                + "if writes stall, start the other members or give this one more memory", ("stored-bytes", log.Bytes));
        }

        return false;
    }
}
