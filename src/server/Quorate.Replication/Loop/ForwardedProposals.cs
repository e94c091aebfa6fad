using Quorate.Raft;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;

namespace Quorate.Replication.Loop;

/// <summary>
/// Holds the proposals of other members while the core would drop them: while leadership is moving, while there is no leader,
/// and, for a configuration change, while an earlier one is not applied yet. It also holds them whenever else
/// <see cref="LocalProposals.TakesProposals"/> is false. The core does not report a dropped proposal, so its caller would wait
/// for the timeout (spec 08 §11). Only the member loop uses this class.
/// </summary>
internal sealed class ForwardedProposals(MemberContext local, RaftNode node, LocalProposals proposals,
    ConfChangeProposer changes)
{
    private const int MaxHeld = 4096;

    private readonly TimeProvider _time = local.Options.Time;
    private readonly Queue<(Message Message, long Since)> _held = new();
    private long _heldBytes;

    /// <summary>
    /// Passes a forwarded proposal to the core if it can be proposed now. If not, the proposal is held, or dropped if the held
    /// ones have reached their limit in number or in bytes.
    /// </summary>
    public void Propose(Message message)
    {
        if (!MustWait(message.Entries))
        {
            changes.StepForwarded(message);
        }
        else if (_held.Count < MaxHeld && _heldBytes < local.Options.MaxEntryBytes / 4)
        {
            _heldBytes += message.CountEntryBytes();
            _held.Enqueue((message, _time.GetTimestamp()));
        }
    }

    /// <summary>
    /// Passes to the core the held proposals that it accepts now, and drops the others once they have waited for two election
    /// timeouts.
    /// </summary>
    public void ProposeHeld()
    {
        for (int count = _held.Count; count > 0; count--)
        {
            (Message message, long since) = _held.Dequeue();
            bool mustWait = MustWait(message.Entries);
            if (mustWait && _time.GetElapsedTime(since) < 2 * local.Options.ElectionTimeout)
            {
                _held.Enqueue((message, since));
                continue;
            }

            _heldBytes -= message.CountEntryBytes();
            if (!mustWait)
            {
                changes.StepForwarded(message);
            }
        }
    }

    private bool MustWait(IReadOnlyList<Entry> entries)
    {
        if (!proposals.TakesProposals)
        {
            return true;
        }

        foreach (Entry entry in entries)
        {
            if (entry.Type == EntryType.ConfChange && (node.IsChangingConfiguration || changes.MustTransferFirst(entry.Data)))
            {
                return true;
            }
        }

        return false;
    }
}
