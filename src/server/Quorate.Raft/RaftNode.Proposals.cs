using Quorate.Raft.Messages;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Raft;

/// <summary>Takes proposals: the leader appends them to its log, and a follower forwards them to the leader.</summary>
internal sealed partial class RaftNode
{
    /// <summary>
    /// Whether this member knows a leader to forward proposals to, or is itself a leader that is neither handing over nor being
    /// removed.
    /// </summary>
    public bool TakesProposals => Role == RaftRole.Leader
        ? _transferee == 0 && _progress.ContainsKey(Id) && !IsLeaving
        : _leader != 0;

    /// <summary>
    /// Proposes several entries at once, with a single append to each member; only their type and data are used. Returns false if
    /// this member can neither append nor forward them; they can then never be committed.
    /// </summary>
    public bool TryPropose(IReadOnlyList<Entry> entries) => TryPropose(entries, isBoundToTerm: false);

    /// <summary>Appends or forwards several entries. Returns false if this member can do neither.</summary>
    /// <param name="isBoundToTerm">True if the leader may append the entries only in the present term.</param>
    internal bool TryPropose(IReadOnlyList<Entry> entries, bool isBoundToTerm)
    {
        Require(entries.Count > 0, $"{Id:x} stepped empty MsgProp");
        return TryPropose(
            new Message { Type = MessageType.Prop, From = Id, Term = isBoundToTerm ? _term : 0, Entries = entries });
    }

    private bool TryPropose(Message message)
    {
        switch (Role)
        {
            case RaftRole.Leader:
                return HandleProposal(message);
            case RaftRole.Follower when _leader != 0:
                Send(new Message
                {
                    Type = MessageType.Prop,
                    To = _leader,
                    From = message.From,
                    Term = message.Term,
                    Entries = message.Entries,
                });
                return true;
            default:
                return false;
        }
    }

    private bool HandleProposal(Message message)
    {
        if (!TakesProposals)
        {
            return false;
        }

        foreach (Entry proposed in message.Entries)
        {
            _uncommittedSize += (ulong)proposed.Data.Length;
            Entry entry = proposed.Type == EntryType.Normal || MayProposeConfChange(proposed)
                ? proposed
                : new Entry(0, 0, EntryType.Normal, default);
            _log.Append(entry with { Term = _term, Index = _log.LastIndex + 1 });
        }

        BroadcastAppend();
        return true;
    }
}
