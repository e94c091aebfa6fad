using Quorate.Fairness;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Loop;

/// <summary>
/// Decides which proposal enters the log next. The <see cref="ProposalWindow"/> limits the work that is proposed and not yet
/// applied. Other proposals wait here, in one <see cref="CallerProposalQueue"/> for each caller and kind, and these flows take
/// turns in a fixed order (surplus round robin). A flow with little in flight bypasses the window, which is called an express
/// turn. Only the member loop uses this class. All sizes are in the unit of <see cref="EntryCostEstimator"/>.
/// </summary>
/// <remarks>
/// With turns alone, a caller with many calls in flight would wait for many rounds, and time out in a load that the log can bear.
/// So the turns get only half of the window, and the other half goes to the oldest waiting proposal. No proposal then waits more
/// than about twice as long as in order of arrival.
/// </remarks>
/// <param name="mayPropose">Asked when a proposal has its turn. If it returns false, the proposal is dropped.</param>
internal sealed class FairProposalScheduler(MemberOptions options, Predicate<PendingProposal> mayPropose)
{
    /// <summary>
    /// The cost that a flow may propose in each round. Its last proposal may exceed that, and it then pays the excess in its next
    /// rounds. So the first proposal of a flow that owes nothing waits for at most one turn of each other flow.
    /// </summary>
    private const long Quantum = ProposalWindow.MinSize;

    /// <summary>
    /// The cost of unapplied proposals up to which a flow bypasses the window, so that a caller that writes little does not wait
    /// behind others.
    /// </summary>
    private const long MaxExpressOfFlow = 32 * 1024;

    /// <summary>The limit on the total cost of unapplied proposals that have bypassed the window.</summary>
    private const long MaxExpress = ProposalWindow.MinSize;

    /// <summary>
    /// The part of a compaction's grants that this member may use even if the writes of other members have used the allowance.
    /// Without it, the member with the slowest disk would serve no write until its compaction ends.
    /// </summary>
    private const int OwnShare = 8;

    private readonly Dictionary<(Account?, ProposalQueueClass), CallerProposalQueue> _flows = [];
    private readonly Queue<CallerProposalQueue> _turns = new();

    /// <summary>The waiting proposals in the order of their arrival, among others that have left their flows since.</summary>
    private readonly Queue<(CallerProposalQueue Flow, long Arrival)> _arrivals = new();

    private readonly Queue<Turn> _express = new();
    private readonly Queue<(Turn Turn, long Since)> _underWay = new();
    private readonly ProposalWindow _window = new(() => options.MaxEntryBytes / 4);
    private readonly TimeProvider _time = options.Time;

    private long _inWindow;
    private long _inExpress;
    private long _lastNumber;
    private long _lastArrival;
    private bool _wasFull;

    /// <summary>The part of this member's share of the grants that it has used or let lapse.</summary>
    private long _usedShare;

    /// <summary>By how much the cost that was proposed in turns exceeds the cost that was proposed by age.</summary>
    private long _leadOfTurns;

    /// <summary>
    /// The proposal whose latency is being measured to adjust the window: its sequence number, the timestamp at which it was
    /// proposed, and the cost of all entries applied since. The number is 0 if none is being measured.
    /// </summary>
    private (long Number, long Since, long Cost) _round;

    /// <summary>
    /// The sequence number of the newest proposal that the applier may never report, because its call has ended or it has been
    /// under way for an election timeout, and the last index of the log when <see cref="Tick"/> last looked for such proposals.
    /// Once the log is applied up to that index, the proposals up to this number no longer count against the window.
    /// </summary>
    private (long Number, ulong Index) _doubted;

    /// <summary>Whether proposals wait for room in the window.</summary>
    public bool HasWaiting => OldestFlow() is not null;

    public bool IsEmpty => !HasWaiting && _express.Count == 0;

    /// <summary>
    /// An additional limit on the cost of the proposals in the window, which the applier lowers while database commits fall
    /// behind. It does not hold back proposals that bypass the window.
    /// </summary>
    public long Room { get; set; }

    /// <summary>
    /// The <c>MemberState.BrakeAllowance</c> and <c>BrakeGrants</c>. The brake also holds back writes that would bypass the
    /// window, because a single caller with one write in flight can fill a database.
    /// </summary>
    public (long Allowance, long Grants) Brake { get; set; } = (long.MaxValue, 0);

    private bool IsBraked => _inWindow + _inExpress >= Brake.Allowance;

    private long ShareLeft => Math.Min((Brake.Grants / OwnShare) - _usedShare, Quantum);

    public void Add(PendingProposal proposal)
    {
        (Account?, ProposalQueueClass) key = (proposal.Call?.Account, proposal.Kind);
        if (!_flows.TryGetValue(key, out CallerProposalQueue? flow))
        {
            _flows[key] = flow = new CallerProposalQueue();
        }

        long cost = flow.CostOf(proposal);

        // Under the brake, an express turn may overdraw the share a little, so that a caller that writes little seldom waits.
        if (flow.Waiting.Count == 0 && flow.UnderWay + cost <= MaxExpressOfFlow && _inExpress + cost <= MaxExpress
            && !(IsBraked && AddsData(proposal) && ShareLeft + (2 * MaxExpressOfFlow) < cost))
        {
            _express.Enqueue(Begin(new Turn(proposal, flow, cost, IsExpress: true)));
            return;
        }

        proposal.Arrival = ++_lastArrival;
        _arrivals.Enqueue((flow, proposal.Arrival));
        flow.Waiting.Enqueue(proposal);
        if (!flow.IsQueued)
        {
            Enqueue(flow);
        }
    }

    /// <summary>Returns the proposal to give to the core now; null if none waits, or if the window is full.</summary>
    /// <param name="now">A timestamp of the member's clock.</param>
    public PendingProposal? Take(long now)
    {
        while (NextTurn() is { } turn)
        {
            if (!mayPropose(turn.Proposal))
            {
                End(turn);
                continue;
            }

            turn.Proposal.Number = ++_lastNumber;
            _underWay.Enqueue((turn, now));
            if (_round.Number == 0)
            {
                _round = (_lastNumber, now, 0);
            }

            return turn.Proposal;
        }

        return null;
    }

    /// <summary>
    /// Frees the room of applied proposals in the window. The log keeps the order of proposals, so all those before the newest
    /// applied one are either applied or lost, and their room is freed too.
    /// </summary>
    public void Applied(AppliedBatch batch)
    {
        _round.Cost += batch.Cost;
        if (_round.Number != 0 && _round.Number <= batch.NewestProposal)
        {
            _window.EndRound(_time.GetElapsedTime(_round.Since, batch.Time), _round.Cost, _wasFull);
            _wasFull = false;
        }

        EndThrough(batch.NewestProposal);
    }

    /// <summary>
    /// Frees the room in the window of all proposals that are not applied yet, because those that the new leader lacks will never
    /// be applied.
    /// </summary>
    public void LeaderChanged() => EndThrough(_lastNumber);

    /// <summary>
    /// Forgets idle flows and ended calls. It also frees the room of proposals that the applier will never report, because their
    /// calls were cancelled or they were lost on the way to the leader. Such a proposal may still be in the log and cause work,
    /// so it keeps its room until the log is applied as far as it reached when the loss was suspected.
    /// </summary>
    /// <param name="applied">The index of the last applied entry.</param>
    /// <param name="last">The index of the last entry in the log.</param>
    public void Tick(ulong applied, ulong last)
    {
        if (applied >= Math.Min(_doubted.Index, last))
        {
            _doubted.Index = last;
            EndThrough(_doubted.Number);
            foreach ((Turn turn, long since) in _underWay)
            {
                if (!turn.Proposal.IsFinished && _time.GetElapsedTime(since) < options.ElectionTimeout)
                {
                    break;
                }

                _doubted.Number = turn.Proposal.Number;
            }

            EndThrough(applied >= last ? _doubted.Number : 0);
        }

        foreach (((Account?, ProposalQueueClass) key, CallerProposalQueue flow) in _flows)
        {
            flow.RemoveFinished();
            if (flow is { Waiting.Count: 0, UnderWay: 0 })
            {
                _flows.Remove(key);
            }
        }
    }

    private static bool AddsData(PendingProposal proposal) => proposal.Request is { } request && Quota.CostOf(request) > 0;

    private Turn? NextTurn()
    {
        if (_express.TryDequeue(out Turn express))
        {
            // Express turns can take half of the log. If they were free, the oldest proposal would be left with a quarter, and at
            // their full cost, the other turns with nothing.
            _leadOfTurns += HasWaiting && _leadOfTurns < MaxExpress ? express.Cost / 2 : 0;
            return express;
        }

        if (OldestFlow() is not { } oldest)
        {
            return null;
        }

        if (_inWindow >= Math.Min(_window.Size, Room))
        {
            _wasFull |= _inWindow >= _window.Size;
            return null;
        }

        if (IsBraked && ShareLeft <= 0)
        {
            // The brake saves room, so it does not hold back what takes none, such as deletions and the expiry of leases.
            return _turns.FirstOrDefault(flow => flow.Waiting.TryPeek(out PendingProposal? next) && !AddsData(next)) is { } free
                ? BeginFirstOf(free)
                : null;
        }

        bool isByAge = _leadOfTurns > 0;
        Turn turn = isByAge ? BeginFirstOf(oldest) : NextInRound();
        _leadOfTurns += isByAge ? -turn.Cost : turn.Cost;
        return turn;
    }

    /// <summary>Returns the flow of the oldest waiting proposal, which is first in that flow; null if none waits.</summary>
    private CallerProposalQueue? OldestFlow()
    {
        for (; _arrivals.TryPeek(out (CallerProposalQueue Flow, long Arrival) oldest); _arrivals.Dequeue())
        {
            if (oldest.Flow.Waiting.TryPeek(out PendingProposal? first) && first.Arrival == oldest.Arrival)
            {
                return oldest.Flow;
            }
        }

        return null;
    }

    /// <summary>Continues the round robin. Some proposal must be waiting.</summary>
    private Turn NextInRound()
    {
        Turn? turn = null;
        while (turn is null)
        {
            CallerProposalQueue flow = _turns.Peek();
            if (flow.Spent < Quantum && flow.Waiting.Count > 0)
            {
                turn = BeginFirstOf(flow);
                flow.Spent += turn.Value.Cost;
            }

            if (flow.Spent >= Quantum || flow.Waiting.Count == 0)
            {
                _turns.Dequeue();
                (flow.Spent, flow.IsQueued) = (Math.Max(flow.Spent - Quantum, 0), false);
                if (flow.Waiting.Count > 0)
                {
                    Enqueue(flow);
                }
            }
        }

        return turn.Value;
    }

    private Turn BeginFirstOf(CallerProposalQueue flow)
    {
        PendingProposal next = flow.Waiting.Dequeue();
        return Begin(new Turn(next, flow, flow.CostOf(next), IsExpress: false));
    }

    private void Enqueue(CallerProposalQueue flow)
    {
        flow.IsQueued = true;
        _turns.Enqueue(flow);
    }

    private Turn Begin(Turn turn)
    {
        if (IsBraked && AddsData(turn.Proposal))
        {
            _usedShare = (Brake.Grants / OwnShare) - ShareLeft + turn.Cost;
        }

        Count(turn, turn.Cost);
        return turn;
    }

    private void End(Turn turn) => Count(turn, -turn.Cost);

    private void Count(Turn turn, long cost)
    {
        turn.Flow.UnderWay += cost;
        (turn.IsExpress ? ref _inExpress : ref _inWindow) += cost;
    }

    private void EndThrough(long number)
    {
        while (_underWay.TryPeek(out (Turn Turn, long) oldest) && oldest.Turn.Proposal.Number <= number)
        {
            _underWay.Dequeue();
            End(oldest.Turn);
            if (oldest.Turn.Proposal.ApplyTime is { } time)
            {
                oldest.Turn.Flow.NoteApplyTime(time);
            }
        }

        _round = _round.Number <= number ? default : _round;
    }

    private readonly record struct Turn(PendingProposal Proposal, CallerProposalQueue Flow, long Cost, bool IsExpress);
}
