using System.Collections.Concurrent;

namespace Quorate.Replication.Queues;

/// <summary>
/// Proposals by this member's callers that are not applied yet, by request id. Callers add them. The applier and the member loop
/// remove them, and so does a caller that finds the member ending. Only one thread can remove a proposal, and that thread reports
/// its outcome.
/// </summary>
internal sealed class ProposalTable
{
    private readonly ConcurrentDictionary<ulong, PendingProposal> _proposals = new();

    private int _count;

    /// <summary>
    /// The number of proposals. It is kept in a separate counter, because the dictionary takes all its locks to count.
    /// </summary>
    public int Count => Volatile.Read(ref _count);

    public void Add(PendingProposal proposal)
    {
        Interlocked.Increment(ref _count);
        _proposals[proposal.Id] = proposal;
    }

    /// <summary>
    /// Returns the proposal that belongs to a log entry. The data is compared too, because a request id contains only 16 bits of
    /// the member's id, which two members may share.
    /// </summary>
    public PendingProposal? FindMatching(ulong id, ReadOnlySpan<byte> data) =>
        _proposals.TryGetValue(id, out PendingProposal? proposal) && data.SequenceEqual(proposal.Data.Span) ? proposal : null;

    public PendingProposal? RemoveMatching(ulong id, ReadOnlySpan<byte> data) =>
        FindMatching(id, data) is { } proposal && Remove(proposal) ? proposal : null;

    public bool Remove(PendingProposal proposal)
    {
        if (!_proposals.TryRemove(proposal.Id, out _))
        {
            return false;
        }

        Interlocked.Decrement(ref _count);
        return true;
    }

    /// <summary>All waiting proposals. Other threads may add and remove some during the enumeration.</summary>
    public IEnumerable<PendingProposal> All
    {
        get
        {
            foreach ((_, PendingProposal proposal) in _proposals)
            {
                yield return proposal;
            }
        }
    }
}
