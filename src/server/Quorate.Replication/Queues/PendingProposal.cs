using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Raft.Messages;

namespace Quorate.Replication.Queues;

/// <summary>A proposal that waits until this member has applied its entry.</summary>
internal sealed class PendingProposal : PendingCall
{
    /// <summary>
    /// A response of up to this many bytes is quick to send, so the caller's continuation may run on the thread of a loop.
    /// </summary>
    private const int Small = 4096;

    public required ulong Id { get; init; }

    /// <summary>
    /// The request that <c>Data</c> encodes; null for a configuration change, and for other data that was proposed in
    /// encoded form, such as a v2 request.
    /// </summary>
    public InternalRaftRequest? Request { get; init; }

    public ProposalQueueClass Kind { get; init; }

    /// <summary>
    /// The cost of applying the proposal, as <see cref="EntryCostEstimator"/> estimates it from the request.
    /// </summary>
    public long Cost { get; init; }

    /// <summary>
    /// The position of this proposal, counted from 1, in the order in which this member gives its proposals to Raft. It is 0
    /// before that, and for a configuration change. A proposal that is repeated gets a new number.
    /// </summary>
    public long Number { get; set; }

    /// <summary>Its position among the proposals that have had to wait for the window, in the order of their arrival.</summary>
    public long Arrival { get; set; }

    /// <summary>
    /// How long applying the proposal took; null unless it is <see cref="ProposalQueueClass.OpenEnded"/> and applied.
    /// </summary>
    public TimeSpan? ApplyTime { get; set; }

    /// <summary>The data of the log entry.</summary>
    public required ReadOnlyMemory<byte> Data { get; init; }

    public EntryType Type { get; init; }

    /// <summary>
    /// If not 0, the entry may be proposed only while this member leads in this term. With 0, it may be proposed in any term,
    /// through any leader.
    /// </summary>
    public ulong OnlyInTerm { get; init; }

    /// <summary>
    /// For a configuration change that the leader makes by itself: returns whether the reasons for the change still hold. It is
    /// asked just before the change is appended. Null for all other proposals.
    /// </summary>
    public Func<bool>? Holds { get; init; }

    /// <summary>
    /// Whether the proposal was given to Raft, so that it may take effect even if its caller gets an error. It becomes false
    /// again if the entry is known to be lost and the proposal is queued once more.
    /// </summary>
    public bool WasProposed { get; set; }

    /// <summary>
    /// The term in which the proposal was last given to Raft; 0 before that, and for a configuration change. Leaders of later
    /// terms may not have received the entry.
    /// </summary>
    public ulong ProposedInTerm { get; set; }

    /// <summary>
    /// Whether the proposal may be repeated if it has not been applied when a later term begins. That requires that only the
    /// leader of <see cref="ProposedInTerm"/> can append it, and that no received snapshot may have hidden its entry from the
    /// applier.
    /// </summary>
    public bool IsBoundToTerm { get; set; }

    /// <summary>
    /// True for a small, successful response to a caller that handles it quickly. An error does not qualify, because it is
    /// delivered by throwing an exception, which is slow. A <c>LazyResponse</c> of any size does, because its caller does the
    /// work for a large one in turns of the fair scheduler.
    /// </summary>
    public override bool IsShort => Call is { RespondsQuickly: true } && !HasFailed
        && (Response is not IMessage answer || answer.CalculateSize() <= Small);

    /// <summary>
    /// Whether the proposal's entry may have the given term, under the restrictions of <see cref="OnlyInTerm"/> and
    /// <see cref="IsBoundToTerm"/>. An assertion checks this.
    /// </summary>
    public bool MayHaveTerm(ulong term) => (OnlyInTerm == 0 || term == OnlyInTerm) && (!IsBoundToTerm || term == ProposedInTerm);
}
