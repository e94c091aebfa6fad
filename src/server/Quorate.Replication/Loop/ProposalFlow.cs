using Quorate.Replication.Queues;

namespace Quorate.Replication.Loop;

/// <summary>
/// The queue of proposals that have the same caller and the same <see cref="ProposalKind"/>. The <see cref="ProposalQueue"/> lets
/// these flows take turns. All sizes are in the unit of <see cref="EntryCost"/>.
/// </summary>
internal sealed class ProposalFlow
{
    /// <summary>
    /// The lowest estimate for applying a proposal of the kind <see cref="ProposalKind.OpenEnded"/>. Even if the last one was
    /// cheap, the next may not be.
    /// </summary>
    private const long MinApplyCost = 8 * 1024;

    /// <summary>The expected cost of applying an open-ended proposal; null until one was applied.</summary>
    private long? _applyCost;

    public Queue<PendingProposal> Waiting { get; } = new();

    /// <summary>
    /// Whether the flow is in the <see cref="ProposalQueue"/>'s list of flows that wait for room in the window.
    /// </summary>
    public bool IsQueued { get; set; }

    /// <summary>The cost of all its turns so far. The flow with the least has the next turn.</summary>
    public long Used { get; set; }

    /// <summary>The cost of its proposals that have had their turn and are not applied yet.</summary>
    public long UnderWay { get; set; }

    /// <summary>
    /// Returns the expected cost of a proposal. For an open-ended one, that includes an estimate of applying it. Until one has
    /// been measured, the first counts as cheap, so that it is not delayed, and each further one counts as a whole window of the
    /// smallest size, so that they cannot flood the log.
    /// </summary>
    public long CostOf(PendingProposal proposal)
    {
        if (proposal.Kind != ProposalKind.OpenEnded)
        {
            return proposal.Cost;
        }

        return proposal.Cost + (_applyCost ?? (UnderWay == 0 ? MinApplyCost : ProposalWindow.MinSize));
    }

    /// <summary>Records how long an open-ended proposal took to apply. The estimate rises at once, and falls in steps.</summary>
    public void NoteApplyTime(TimeSpan time) =>
        _applyCost = Math.Max(EntryCost.Of(time), Math.Max(MinApplyCost, (_applyCost ?? ProposalWindow.MinSize) / 2));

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
