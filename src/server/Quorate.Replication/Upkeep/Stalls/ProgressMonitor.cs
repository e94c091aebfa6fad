using Quorate.Raft;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Queues;
using Quorate.Server.Replication;

namespace Quorate.Replication.Upkeep.Stalls;

/// <summary>
/// Judges the member by its progress: pending entries get committed, committed ones applied, and applied ones dispatched to the
/// watchers. It only observes, so an idle member is healthy. Probes, metrics and the verdict all read <see cref="Stalls"/>.
/// </summary>
internal sealed class ProgressMonitor(MemberContext local, Worker writer, Applier applier, DatabaseCommitter committer)
{
    /// <summary>A database commit needs several syncs, and no call waits for it until the next batch is full.</summary>
    private const int CommitterPatience = 6;

    /// <summary>A disk in trouble often responds after a second or two, however short the election timeout is.</summary>
    private readonly TimeSpan _limit = TimeSpan.FromSeconds(5 * Math.Max(1, local.Options.ElectionTimeout.TotalSeconds));

    private readonly StallTimer _commit = new(local, () => (long)local.State.Committed);
    private readonly StallTimer _forwarding = new(local, () => applier.OwnEntries);
    private readonly StallTimer _apply = new(local, () => (long)local.AppliedIndex);
    private readonly StallTimer _dispatch = new(local, () => applier.ReplicatedState.Watches.Dispatched);
    private readonly StallTimer _writerStep = new(local, () => writer.StepNumber);
    private readonly StallTimer _applierStep = new(local, () => applier.StepNumber);
    private readonly StallTimer _committerStep = new(local, () => committer.StepNumber);
    private long _lastForwarding;

    /// <summary>A revision that waits for the watch hub. The newest one takes its place when it has been dispatched.</summary>
    private long _sampled;

    /// <summary>How long <see cref="_sampled"/> has waited. It also finds a hub that advances, but too slowly.</summary>
    private StallTimer DispatchDelay =>
        field ??= new(local, () => Math.Max(_sampled - 1, applier.ReplicatedState.Watches.Dispatched));

    /// <summary>Whether entries have been pending for so long that their callers have given up.</summary>
    public bool CommitsTimeOut => _commit.Beyond(local.Options.RequestTimeout) is not null;

    /// <summary>Longer than one call can wait, because a healthy cluster loses a forwarded proposal at times.</summary>
    private TimeSpan ForwardingLimit => 2 * _limit;

    /// <summary>What makes no progress now, causes before their effects. Any thread may read it.</summary>
    public IReadOnlyList<Stall> Stalls
    {
        get
        {
            List<Stall> stalls = [];
            bool waitsForSpace = local.Disk.Wait.Reason is not null;
            Add(Stall.Disk, writer.Name, _writerStep.Beyond(_limit));
            Add(Stall.Disk, committer.Name, _committerStep.Beyond(waitsForSpace ? _limit : CommitterPatience * _limit));

            // A restart would meet the same disk or the same entry. The applier may run on the thread of the member loop.
            bool isExplained = stalls.Count > 0 || waitsForSpace || applier.IsApplying || !committer.IsIdle;
            Worker loop = local.Inbox.Reader!;
            Add(Stall.Progress, loop.Name, loop.StepDuration, needsRestart: !isExplained);
            Add(Stall.Progress, applier.Name, isExplained ? null : _applierStep.Beyond(_limit), needsRestart: true);

            // A member that is starting or has no leader says so instead.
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

    /// <summary>Called on the member loop at every tick.</summary>
    public void Tick(RaftNode node)
    {
        // An election does not count, but it is no progress either.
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

    /// <summary>A follower that receives no entries knows of them only from its leader's report.</summary>
    private bool AwaitsCommit(RaftNode node) => node.LogEntries.LastIndex > node.LogEntries.Committed
        || local.PeerReports.ReportOf(node.Leader) is { IsCommitStalled: true };

    /// <summary>
    /// The leader knows nothing of proposals that are lost on the way. Their callers give up and retry, so the waits add up,
    /// also across elections. A member that is not ready may get no more calls, so the sum is forgotten after a pause.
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
