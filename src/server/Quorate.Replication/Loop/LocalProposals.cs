using System.Collections.Concurrent;
using System.Diagnostics;
using Quorate.Fairness;
using Quorate.Raft;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Loop;

/// <summary>
/// Gives the proposals of this member's callers to the core, in the order that the <see cref="ProposalQueue"/> decides, and
/// repeats those that were lost with a leader. Only the member loop uses this class.
/// </summary>
internal sealed class LocalProposals(MemberContext local, RaftNode node, ILoopOwner owner, WaitingCalls calls)
{
    private const int MaxEntriesInProposal = 4096;
    private const int MaxForwardedBytes = 512 * 1024;
    private const int MaxProposedBytes = 16 * 1024 * 1024;

    private readonly TimeProvider _time = local.Options.Time;
    private readonly ConcurrentQueue<PendingProposal> _arrived = local.Inbox.Proposals;
    private readonly ProposalTable _table = local.Queues.Proposals;
    private readonly ProposalQueue _waiting = new(local.Options, calls.MayPropose);
    private readonly List<Entry> _batch = [];
    private ulong _committed = node.LogEntries.Committed;

    public ProposalQueue Queue => _waiting;

    /// <summary>
    /// Whether the core accepts proposals and there is room for them: a leader keeps everything in memory that it has proposed
    /// and not applied. A newcomer proposes nothing, so that it cannot publish itself.
    /// </summary>
    public bool TakesProposals => node.TakesProposals && !owner.IsNewcomer
        && (node.Role != RaftRole.Leader || node.UncommittedSize < (ulong)local.Options.MaxEntryBytes / 2);

    /// <summary>Whether a proposal that is made now can be confined to this term. etcd forwards it to later leaders.</summary>
    private bool CanBindToTerm => node.Leader == node.Id || local.Transport.HonoursProposalTerms(node.Leader);

    /// <summary>
    /// Proposes the requests whose turn it is, in as few appends as possible. Without a leader they keep waiting (spec 04 §11).
    /// </summary>
    public void Propose()
    {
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
    /// Tells the calls whose entries are committed but not applied. The applier gives them the exact time later, but if it or
    /// this member's disk is stalled, they may time out first.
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
    /// Called when the first entry of a term was applied. A log has no entry of an earlier term behind one of a later term. So a
    /// proposal that could only be appended in an earlier term, and is not applied yet, will never be committed. It waits for a
    /// new turn.
    /// </summary>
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

    /// <summary>A snapshot does not tell which proposals it contains, so none of those under way is known to be lost.</summary>
    public void ForbidRepeats()
    {
        foreach (PendingProposal proposal in _table.All)
        {
            proposal.IsBoundToTerm = false;
        }
    }
}
