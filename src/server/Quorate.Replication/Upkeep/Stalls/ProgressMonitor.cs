using Quorate.Raft;
using Quorate.Raft.Messages;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Upkeep.Stalls;

/// <summary>
/// Judges the member by its progress: pending entries get committed, committed ones applied, and applied ones dispatched to the
/// watchers. It only observes, so an idle member is healthy. Probes, metrics and the verdict all read <see cref="Stalls"/>.
/// </summary>
internal sealed class ProgressMonitor(MemberContext local, Worker writer, Applier applier, DatabaseWorker committer)
{
    /// <summary>
    /// The committer may take this many times the usual limit before it counts as stalled. A database commit needs several syncs,
    /// and it delays no call until the uncommitted changes have piled up.
    /// </summary>
    private const int CommitterPatience = 6;

    /// <summary>
    /// The time without progress after which a part counts as stalled: five election timeouts, but at least five seconds. A disk
    /// often needs a second or two to recover, however short the election timeout is.
    /// </summary>
    private readonly TimeSpan _limit = TimeSpan.FromSeconds(5 * Math.Max(1, local.Options.ElectionTimeout.TotalSeconds));

    private readonly StallTimer _commit = new(local, () => (long)local.State.Committed);
    private readonly StallTimer _forwarding = new(local, () => applier.OwnEntries);
    private readonly StallTimer _apply = new(local, () => (long)local.AppliedIndex);
    private readonly StallTimer _dispatch = new(local, () => applier.ReplicatedState.Watches.Dispatched);
    private readonly StallTimer _writerStep = new(local, () => writer.StepNumber);
    private readonly StallTimer _applierStep = new(local, () => applier.StepNumber);
    private readonly StallTimer _committerStep = new(local, () => committer.StepNumber);
    private long _lastForwarding;

    /// <summary>
    /// The revision whose dispatch to the watchers is being timed. At the first tick after it has been dispatched, the store's
    /// current revision takes its place.
    /// </summary>
    private long _sampled;

    /// <summary>
    /// Measures how long the revision <see cref="_sampled"/> has waited for its dispatch to the watchers. The timer's position
    /// stays just below that revision until then, so it also detects a dispatch that advances, but too slowly.
    /// </summary>
    private StallTimer DispatchDelay =>
        field ??= new(local, () => Math.Max(_sampled - 1, applier.ReplicatedState.Watches.Dispatched));

    /// <summary>
    /// Whether entries have waited for a whole request timeout without the commit index advancing, so that their callers have
    /// given up.
    /// </summary>
    public bool CommitsTimeOut => _commit.Beyond(local.Options.RequestTimeout) is not null;

    /// <summary>
    /// How long a follower's proposals may go without any being applied before that counts as a stall. It is longer than the
    /// timeout of one call, because even a healthy cluster sometimes loses a forwarded proposal.
    /// </summary>
    private TimeSpan ForwardingLimit => 2 * _limit;

    /// <summary>
    /// The parts of the member that make no progress now. Possible causes, such as the disk, are listed before their effects. Any
    /// thread may read it.
    /// </summary>
    public IReadOnlyList<Stall> Stalls
    {
        get
        {
            List<Stall> stalls = [];
            bool waitsForSpace = local.Disk.Wait.Reason is not null;
            Add(Stall.Disk, writer.Name, _writerStep.Beyond(_limit));
            Add(Stall.Disk, committer.Name, _committerStep.Beyond(waitsForSpace ? _limit : CommitterPatience * _limit));

            // A restart is advised only if neither the disk nor a long entry explains the stall, because the member would meet
            // the same disk or entry again. That holds for the member loop too, since the applier may run on its thread.
            bool isExplained = stalls.Count > 0 || waitsForSpace || applier.IsApplying || !committer.IsIdle;
            Worker loop = local.Inbox.Reader!;
            Add(Stall.Progress, loop.Name, loop.StepDuration, needsRestart: !isExplained);
            Add(Stall.Progress, applier.Name, isExplained ? null : _applierStep.Beyond(_limit), needsRestart: true);

            // Report no stalled commits while the member is starting or has no leader, because those states are reported
            // separately.
            TimeSpan? forwarding = local.IsLeader ? null : _forwarding.Beyond(ForwardingLimit);
            Add(Stall.Progress, Stall.Commit, local.IsReady && local.LeaderId != 0 ? _commit.Beyond(_limit) ?? forwarding : null);
            Add(Stall.Progress, Stall.Apply, local.IsReady ? _apply.Beyond(_limit) : null);
            TimeSpan? stuck = _dispatch.Beyond(_limit);
            Add(Stall.Progress, Stall.Dispatch, stuck ?? DispatchDelay.Beyond(_limit), needsRestart: stuck is not null);
            Add(Stall.LogOutput, "log", local.Options.LogStepDuration?.Invoke());
            return stalls;

            void Add(string part, string task, TimeSpan? duration, bool needsRestart = false)
            {
                if (duration >= _limit)
                {
                    stalls.Add(new Stall(part, task, duration.Value) { NeedsRestart = needsRestart });
                }
            }
        }
    }

    /// <summary>Advances the timers of all stages that have work waiting. Called on the member loop at every tick.</summary>
    public void Tick(RaftNode node)
    {
        // While there is no leader, the timers for commits and for forwarded proposals neither advance nor restart: an election
        // is not a stall, but it is not progress either.
        if (node.Leader != 0)
        {
            _commit.Tick(AwaitsCommit(node));
            TickForwarding(node);
        }

        _apply.Tick(node.LogEntries.Committed > local.AppliedIndex);
        TickDispatch(applier.ReplicatedState);
        _writerStep.Tick(writer.StepNumber != 0);
        _applierStep.Tick(applier.StepNumber != 0);
        _committerStep.Tick(committer.StepNumber != 0);
    }

    private void TickDispatch(ReplicatedState stores)
    {
        _sampled = stores.Watches.Dispatched >= _sampled ? stores.Keyspace.Revision : _sampled;
        _dispatch.Tick(stores.Watches.HasUndispatched);
        DispatchDelay.Tick(stores.Watches.HasUndispatched);
    }

    /// <summary>
    /// Whether entries are waiting to be committed. A follower that receives no entries cannot see that in its own log, so the
    /// leader's report counts too.
    /// </summary>
    private bool AwaitsCommit(RaftNode node) => node.LogEntries.LastIndex > node.LogEntries.Committed
        || local.PeerReports.ReportOf(node.Leader) is { IsCommitStalled: true };

    /// <summary>
    /// Measures how long this member's proposals have been pending without any being applied. Only this member can notice that,
    /// because the leader never sees proposals that are lost on the way. Callers give up and retry, so the waits of successive
    /// proposals are added up, even across elections. The sum is reset after a period without proposals, because a member that
    /// reports a stall may get no more calls with which to prove that it has recovered.
    /// </summary>
    private void TickForwarding(RaftNode node)
    {
        if (local.AppliedIndex >= node.LogEntries.Committed
            && local.Queues.Proposals.All.Any(proposal => proposal is { WasProposed: true, Type: EntryType.Normal }))
        {
            _lastForwarding = local.Options.Time.GetTimestamp();
            _forwarding.Tick(hasWork: true);
        }
        else if (local.Options.Time.GetElapsedTime(_lastForwarding) >= ForwardingLimit)
        {
            _forwarding.Tick(hasWork: false);
        }
    }
}
