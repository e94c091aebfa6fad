using System.Text;
using Grpc.Core;
using Quorate.Raft;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Loop;

/// <summary>
/// Proposes this member's changes of the cluster's members, and passes applied changes to the core. Only the member loop uses
/// this class.
/// </summary>
internal sealed class ConfigurationChanges(MemberContext local, RaftNode node, ILoopOwner owner, WaitingCalls calls)
{
    private const int MaxAttempts = 4;

    private readonly WorkQueue<PendingProposal> _waiting = local.Inbox.ConfigurationProposals;
    private readonly List<PendingProposal> _applied = [];
    private PendingProposal? _underWay;
    private Message? _forwarded;
    private Message? _refusal;

    /// <summary>The copies of the change in flight that were proposed and that no leader has refused.</summary>
    private int _attempts;

    private ulong _transferTerm;

    /// <summary>
    /// Proposes one configuration change at a time: the core would silently replace a second one by an empty entry (spec 03 §3).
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
    /// Called when an empty entry was applied. It is either the first entry of a leader's term, or it replaces a configuration
    /// change that the leader refused: etcd's leaders do so while another change is not applied, Quorate's also when the members
    /// have changed since the request. Either way, this member's pending change may be lost. So it is proposed again, or refused
    /// here, where its caller waits. If the log then contains it twice, the second one has no effect, except for an update of
    /// URLs.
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
    /// Returns why this leader refuses a change, and tells the member that forwarded it. Raft has no message for that, so this is
    /// a ReadIndex response without entries, which other versions drop. Its LogTerm is the status code.
    /// </summary>
    public string? Check(ConfChangeV2 change)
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

    /// <summary>Returns true if the message is a leader's refusal of the change in flight.</summary>
    public bool TryTakeRefusal(Message message)
    {
        bool isRefusal = message is { Type: MessageType.ReadIndexResp, Reject: true } && message.RejectHint == _underWay?.Id;
        (_refusal, _attempts) = isRefusal ? (message, _attempts - 1) : (_refusal, _attempts);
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
    /// Lets the callers of applied changes continue. This waits until the core knows the applied index, because only then does it
    /// accept their next change.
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
    /// replace it only after an election timeout. Returns true while the removal has to wait. It tries once per term; if no
    /// member takes over, the removal proceeds.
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

    /// <param name="own">Its proposal, if this member has made it.</param>
    private EtcdException? FindRefusal(ConfChangeV2 change, PendingProposal? own) => own?.Holds switch
    {
        { } holds when node.Role != RaftRole.Leader || !holds() => new(StatusCode.Aborted, "the cluster has changed meanwhile"),

        // etcd's rule admits no learner while a voter of three is down, although a learner does not change the quorum.
        not null when change.Changes is [{ Type: ConfChangeType.AddLearnerNode }] => null,
        _ => owner.CheckChange(node, change),
    };

    /// <summary>
    /// Ends a membership change with an error if the current members no longer allow it. Returns true if it did.
    /// </summary>
    private bool EndIfRefused(PendingProposal change)
    {
        if (FindRefusal(RaftWire.DecodeConfChange(change.Data).ToV2(), change) is not { } refusal)
        {
            return false;
        }

        calls.Fail(change, refusal);
        return true;
    }
}
