using System.Collections.Concurrent;
using System.Diagnostics;
using Quorate.Fairness;
using Quorate.Raft;
using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Loop;

/// <summary>
/// Gives the proposals of this member's callers to the core, in the order that the <see cref="FairProposalScheduler"/> decides,
/// and repeats those that were lost with a leader. Only the member loop uses this class.
/// </summary>
internal sealed class LocalProposals(MemberContext local, RaftNode node, ILoopCallbacks owner, PendingCallExpiry calls)
{
    private const int MaxEntriesInProposal = 4096;
    private const int MaxForwardedBytes = 512 * 1024;
    private const int MaxProposedBytes = 16 * 1024 * 1024;

    private readonly TimeProvider _time = local.Options.Time;
    private readonly ConcurrentQueue<PendingProposal> _arrived = local.Inbox.Proposals;
    private readonly ProposalTable _table = local.Queues.Proposals;
    private readonly FairProposalScheduler _waiting = new(local.Options, calls.MayPropose);
    private readonly List<Entry> _batch = [];
    private ulong _committed = node.LogEntries.Committed;

    public FairProposalScheduler Queue => _waiting;

    /// <summary>
    /// Whether the core accepts proposals and there is room for them: a leader keeps everything in memory that it has proposed
    /// and not applied. A new member (see <see cref="ILoopCallbacks.IsNewcomer"/>) proposes nothing. So it cannot publish its
    /// name yet; if a peer has seen a name published under its id, an earlier process must have used that id.
    /// </summary>
    public bool TakesProposals => node.TakesProposals && !owner.IsNewcomer
        && (node.Role != RaftRole.Leader || node.UncommittedSize < (ulong)local.Options.MaxEntryBytes / 2);

    /// <summary>
    /// Whether the leader will append a proposal either in the current term or not at all. Quorate promises that. A member of
    /// etcd that has lost its leadership forwards the proposal to the next leader instead.
    /// </summary>
    private bool CanBindToTerm => node.Leader == node.Id || local.Transport.HonoursProposalTerms(node.Leader);

    /// <summary>
    /// Proposes the requests whose turn it is, in as few appends as possible. Without a leader they keep waiting (spec 04 §11).
    /// </summary>
    public void Propose()
    {
        _waiting.Brake = (local.State.BrakeAllowance, local.State.BrakeGrants);
        for (int count = 0; count < MaxEntriesInProposal && _arrived.TryDequeue(out PendingProposal? arrived); count++)
        {
            _waiting.Add(arrived);
        }

        _waiting.Room = local.State.BatchRoom;
        while (!_waiting.IsEmpty && TakesProposals)
        {
            long bytes = 0, most = node.Role == RaftRole.Leader ? MaxProposedBytes : MaxForwardedBytes;
            long now = _time.GetTimestamp(), proposed = Stopwatch.GetTimestamp();
            bool isBoundToTerm = CanBindToTerm;
            while (_batch.Count < MaxEntriesInProposal && bytes < most && _waiting.Take(now) is { } next)
            {
                next.WasProposed = true;
                next.ProposedInTerm = node.Term;
                next.IsBoundToTerm = isBoundToTerm;
                next.Call?.Reached(WritePhase.Proposed, proposed);
                bytes += next.Data.Length;
                _batch.Add(new Entry(0, 0, EntryType.Normal, next.Data));
            }

            // If the core drops a batch, none of it can be committed. The callers get an error when their time limit ends.
            bool isProposed = _batch.Count > 0 && node.TryPropose(_batch.ToArray(), isBoundToTerm);
            _batch.Clear();
            if (!isProposed)
            {
                return;
            }
        }
    }

    /// <inheritdoc cref="CommitTimes.Note"/>
    public void NoteCommitted() => local.Queues.CommitTimes.Note(node.LogEntries.Committed);

    /// <summary>
    /// Records in each waiting call whose entry is committed but not yet applied that it has reached the commit phase. The
    /// applier records the exact time later. But if the applier or this member's disk is stalled, the call may time out first,
    /// and would then seem to have waited for the commit.
    /// </summary>
    public void ReportUnapplied()
    {
        RaftLog log = node.LogEntries;
        ulong first = Math.Max(Math.Max(_committed, log.Applied) + 1, log.FirstIndex);
        _committed = log.Committed;
        if (first > _committed || _table.Count == 0)
        {
            return;
        }

        long now = Stopwatch.GetTimestamp();
        for (ulong index = first; index <= _committed; index++)
        {
            if (log[index] is { Type: EntryType.Normal, Data: var data }
                && EntryPayload.TryReadId(data.Span, out ulong id, out _))
            {
                _table.FindMatching(id, data.Span)?.Call?.Reached(WritePhase.Committed, now);
            }
        }
    }

    /// <summary>
    /// Queues the proposals again that were lost with an earlier leader. It is called when the first entry of a term was applied.
    /// </summary>
    /// <remarks>
    /// A write must not take effect twice, so a proposal is repeated only if its first copy can never be committed. Terms never
    /// decrease along the log, so every committed entry of an earlier term precedes the entry that was just applied. The applier
    /// has removed the proposals of those entries from the table of pending proposals. A proposal that is still there, and that
    /// could be appended only in an earlier term (see <see cref="CanBindToTerm"/>), is therefore lost for good. A proposal
    /// without that restriction is not repeated, because a former leader may still forward it. Neither is one that a snapshot may
    /// contain: see <see cref="ForbidRepeats"/>.
    /// </remarks>
    public void RepeatLost(ulong term)
    {
        List<PendingProposal> lost = [.. _table.All.Where(proposal => proposal.WasProposed && proposal.ProposedInTerm < term
            && proposal.IsBoundToTerm)];
        lost.Sort((one, other) => one.Number.CompareTo(other.Number));
        foreach (PendingProposal proposal in lost)
        {
            proposal.WasProposed = false;
            _waiting.Add(proposal);
        }
    }

    /// <summary>
    /// Prevents the repetition of all pending proposals. It is called when a snapshot from the leader replaces a part of the log.
    /// The applier never sees the entries of that part, so a proposal may have taken effect although it is still pending.
    /// </summary>
    public void ForbidRepeats()
    {
        foreach (PendingProposal proposal in _table.All)
        {
            proposal.IsBoundToTerm = false;
        }
    }
}
