using System.Text;
using Grpc.Core;
using Quorate.Raft;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Loop;

/// <summary>
/// Proposes the membership changes that were requested on this member, and passes applied changes to the consensus core. Only the
/// member loop uses this class.
/// </summary>
internal sealed class ConfChangeProposer(MemberContext local, RaftNode node, ILoopCallbacks owner, PendingCallExpiry calls)
{
    private const int MaxAttempts = 4;

    private readonly PeekableQueue<PendingProposal> _waiting = local.Inbox.ConfigurationProposals;
    private readonly List<PendingProposal> _applied = [];
    private PendingProposal? _underWay;
    private Message? _forwarded;
    private Message? _refusal;

    /// <summary>
    /// How often the pending change has been proposed, minus the number of refusals that leaders have sent for it. Repetitions
    /// that <see cref="MaxAttempts"/> has prevented count as proposed. At 0, no copy of it can be committed any more, so its
    /// caller may be told of the refusal.
    /// </summary>
    private int _attempts;

    private ulong _transferTerm;

    /// <summary>
    /// Ends the pending configuration change if the leader has refused all its copies, and proposes the next one if none is
    /// pending. Only one is proposed at a time, because the core would silently replace a second one by an empty entry (spec 03
    /// §3).
    /// </summary>
    public void ProposeNext()
    {
        if (_underWay is { IsFinished: false } && _attempts == 0 && _refusal?.Index <= node.LogEntries.Applied
            && Encoding.UTF8.GetString(_refusal.Context.Span).Split('\n', 2) is [string text, string advice])
        {
            var code = (StatusCode)_refusal.LogTerm;
            calls.Fail(_underWay, new EtcdException(code, text) { Advice = advice is "" ? null : advice });
        }

        if (_underWay is { IsFinished: false } || !node.TakesProposals || node.IsChangingConfiguration)
        {
            return;
        }

        while (_waiting.TryPeek(out PendingProposal? next))
        {
            if (calls.MayPropose(next) && MustTransferFirst(next.Data))
            {
                return;
            }

            _waiting.TryDequeue(out _);
            if (!next.IsFinished && !EndIfRefused(next))
            {
                next.WasProposed = true;
                (_underWay, _attempts, _refusal) = (next, 1, null);
                node.TryPropose([new Entry(0, 0, next.Type, next.Data)]);
                return;
            }
        }
    }

    /// <summary>
    /// On a follower, proposes this member's pending change again, because it may have been lost. That stops after
    /// <see cref="MaxAttempts"/> proposals, or once a leader has sent a refusal. It is called when an empty entry was applied.
    /// Such an entry is either the first of a new leader's term, or it replaces a change that the leader refused: etcd's leaders
    /// refuse while another change is not applied, and Quorate's also if the members have changed since the request. If the
    /// change is no longer allowed, its caller gets the error instead. Should the log end up with two copies, the second fails
    /// validation and has no effect. That is not so for an update of peer URLs, which is therefore never repeated.
    /// </summary>
    public void ProposeAgain()
    {
        if (_underWay is { IsFinished: false } change && node.Role == RaftRole.Follower && node.TakesProposals
            && RaftWire.DecodeConfChange(change.Data).Type != ConfChangeType.UpdateNode
            && !EndIfRefused(change) && _refusal is null && _attempts++ < MaxAttempts)
        {
            node.TryPropose([new Entry(0, 0, change.Type, change.Data)]);
        }
    }

    public void StepForwarded(Message proposal)
    {
        _forwarded = proposal;
        node.Step(proposal);
        _forwarded = null;
    }

    /// <summary>
    /// Returns why this leader refuses a change, or null if it accepts it. If a Quorate member has forwarded the change, the
    /// leader also sends it the refusal. Raft has no message for that, so it uses a ReadIndex response without entries, which
    /// other versions drop. The field LogTerm carries the status code, RejectHint the id of the change, and Context the error
    /// text.
    /// </summary>
    public string? Check(ConfChange change)
    {
        EtcdException? refusal = FindRefusal(change, _forwarded is null && _underWay is { IsFinished: false } ? _underWay : null);
        if (refusal is not null && _forwarded is { Entries: [{ Type: EntryType.ConfChange } entry], From: var from }
            && local.Transport.HonoursProposalTerms(from))
        {
            local.Transport.Send([new Message
            {
                Type = MessageType.ReadIndexResp,
                From = node.Id,
                To = from,
                Term = node.Term,
                Index = node.LogEntries.Applied,
                Reject = true,
                RejectHint = RaftWire.DecodeConfChange(entry.Data).Id,
                LogTerm = (ulong)refusal.Code,
                Context = Encoding.UTF8.GetBytes($"{refusal.Message}\n{refusal.Advice}"),
            }]);
        }

        return refusal?.Message;
    }

    /// <summary>
    /// Records a message if it is a leader's refusal of the change in flight, and returns true then. The core must not get such a
    /// message.
    /// </summary>
    public bool TryTakeRefusal(Message message)
    {
        bool isRefusal = message is { Type: MessageType.ReadIndexResp, Reject: true } && message.RejectHint == _underWay?.Id;
        if (isRefusal)
        {
            _refusal = message;
            _attempts--;
        }

        return isRefusal;
    }

    /// <summary>Tells the core of a change that the applier has applied.</summary>
    public void ApplyToRaftNode(ConfigurationApplied applied)
    {
        node.ApplyConfChange(applied.Change);
        if (applied.Proposal is { } proposal)
        {
            _applied.Add(proposal);
        }
    }

    /// <summary>
    /// Lets the callers of applied changes continue. While the loop runs, it calls this only after it has told the core the
    /// applied index, because only then does the core accept the callers' next change.
    /// </summary>
    public void FinishApplied()
    {
        foreach (PendingProposal proposal in _applied)
        {
            calls.AddFinished(proposal);
        }

        _applied.Clear();
    }

    /// <summary>
    /// Transfers leadership before a leader proposes its own removal: a removed leader accepts no proposals, and the others would
    /// replace it only after an election timeout. Returns true if this call has begun a transfer, so that the removal has to
    /// wait. It tries once per term; if no member takes over, the removal proceeds.
    /// </summary>
    public bool MustTransferFirst(ReadOnlyMemory<byte> data)
    {
        if (node.Role != RaftRole.Leader || _transferTerm == node.Term
            || RaftWire.DecodeConfChange(data) is not { Type: ConfChangeType.RemoveNode } change || change.NodeId != node.Id)
        {
            return false;
        }

        _transferTerm = node.Term;
        return node.HandOver(local.IsConnected) != 0;
    }

    /// <summary>Returns the error for a change that must not be proposed now; null if it may be.</summary>
    /// <param name="own">The proposal of the change if it was requested on this member; otherwise null.</param>
    private EtcdException? FindRefusal(ConfChange change, PendingProposal? own) => own?.Holds switch
    {
        { } holds when node.Role != RaftRole.Leader || !holds() => new(StatusCode.Aborted, "the cluster has changed meanwhile"),

        // Only changes that the leader has decided on itself have a Holds condition. If such a change adds a learner, skip etcd's
        // quorum check. That check admits no learner while one of three voters is down, although a learner does not change the
        // quorum.
        not null when change.Type == ConfChangeType.AddLearnerNode => null,
        _ => owner.CheckChange(node, change),
    };

    /// <summary>
    /// Ends a membership change with an error if the current members no longer allow it. Returns true if it did.
    /// </summary>
    private bool EndIfRefused(PendingProposal change)
    {
        if (FindRefusal(RaftWire.DecodeConfChange(change.Data), change) is not { } refusal)
        {
            return false;
        }

        calls.Fail(change, refusal);
        return true;
    }
}
