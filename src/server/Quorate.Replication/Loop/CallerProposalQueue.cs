using Quorate.Replication.Queues;

namespace Quorate.Replication.Loop;

/// <summary>
/// The queue of proposals that have the same caller and the same <see cref="ProposalQueueClass"/>. The
/// <see cref="FairProposalScheduler"/> lets these flows take turns. All sizes are in the unit of
/// <see cref="EntryCostEstimator"/>.
/// </summary>
internal sealed class CallerProposalQueue
{
    /// <summary>
    /// The lowest estimate for applying a proposal of the kind <see cref="ProposalQueueClass.OpenEnded"/>, whose size does not
    /// tell how much work it causes. Even if the last one was cheap, the next may not be.
    /// </summary>
    private const long MinApplyCost = 8 * 1024;

    /// <summary>The expected cost of applying an open-ended proposal; null until one was applied.</summary>
    private long? _applyCost;

    public Queue<PendingProposal> Waiting { get; } = new();

    /// <summary>
    /// Whether the flow is in the <see cref="FairProposalScheduler"/>'s list of flows that wait for room in the window.
    /// </summary>
    public bool IsQueued { get; set; }

    /// <summary>The cost of the flow's proposals in its current or next round, including the excess of earlier rounds.</summary>
    public long Spent { get; set; }

    /// <summary>
    /// The cost of the flow's proposals that have had their turn, and are neither applied nor given up as lost yet.
    /// </summary>
    public long UnderWay { get; set; }

    /// <summary>
    /// Returns the expected cost of a proposal. For an open-ended one, that includes an estimate of applying it. Until the flow
    /// has a measurement, the estimate is low if the flow has nothing under way, so that a single proposal is not delayed. Each
    /// further one counts as a whole window of the smallest size, so that they cannot flood the log.
    /// </summary>
    public long CostOf(PendingProposal proposal)
    {
        if (proposal.Kind != ProposalQueueClass.OpenEnded)
        {
            return proposal.Cost;
        }

        return proposal.Cost + (_applyCost ?? (UnderWay == 0 ? MinApplyCost : ProposalWindow.MinSize));
    }

    /// <summary>
    /// Records how long an open-ended proposal took to apply. The estimate for the next one rises to that cost at once, but falls
    /// by at most half each time.
    /// </summary>
    public void NoteApplyTime(TimeSpan time) =>
        _applyCost = Math.Max(EntryCostEstimator.Of(time), Math.Max(MinApplyCost, (_applyCost ?? ProposalWindow.MinSize) / 2));

    /// <summary>Frees the memory of waiting proposals whose calls have ended.</summary>
    public void RemoveFinished()
    {
        for (int count = Waiting.Count; count > 0; count--)
        {
            if (Waiting.Dequeue() is { IsFinished: false } proposal)
            {
                Waiting.Enqueue(proposal);
            }
        }
    }
}
