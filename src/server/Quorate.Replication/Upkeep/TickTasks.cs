using Quorate.Raft;
using Quorate.Replication.Applying;
using Quorate.Replication.Background;
using Quorate.Replication.Context;
using Quorate.Replication.Requests;
using Quorate.Replication.Upkeep.Leadership;
using Quorate.Replication.Upkeep.Stalls;
using Quorate.Replication.Upkeep.Versions;

namespace Quorate.Replication.Upkeep;

/// <summary>
/// Starts the member's periodic tasks from the ticks of its loop. Nothing here blocks the loop. Tasks with their own timers are
/// in <see cref="BackgroundTasks"/>.
/// </summary>
internal sealed class TickTasks(MemberContext local, Applier applier, Proposer proposer, ReadBarrier reads,
    LeaseCheckpoints checkpoints, ProgressMonitor progress)
{
    private static readonly TimeSpan s_expireInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_versionInterval = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan s_fastForwardLimit = TimeSpan.FromSeconds(5);

    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private readonly MemberLogger _log = local.Log;
    private readonly MemberPublisher _publisher = new(local, proposer);
    private readonly ClusterVersionUpdater _clusterVersion = new(local, proposer);
    private readonly StorageVersionUpdater _storageVersion = new(local, applier);
    private readonly LeaseExpiry _leases = new(local, applier.ReplicatedState, proposer, reads);
    private readonly LeaderWatchdog _watchdog = new(local);
    private readonly StuckLearnerCheck _learners = new(local);
    private long _start;
    private long _lastExpiry;
    private long _lastVersionCheck;
    private long _lastDowngradeCheck;
    private long _lastCheckpoint;
    private bool _mayFastForward;

    /// <summary>Raised on the member loop at every tick.</summary>
    public event Action? Ticked;

    public void Start()
    {
        _start = _lastExpiry = _lastVersionCheck = _lastDowngradeCheck = _lastCheckpoint = _time.GetTimestamp();
        _mayFastForward = _options.InitialElectionTickAdvance;
    }

    /// <summary>Called on the member loop when this member leads and has applied the first entry of its term.</summary>
    public void BeginLeading()
    {
        _publisher.PublishUnlessReady();
        _clusterVersion.Check();
    }

    /// <summary>Called on the member loop when this member has applied a cluster version.</summary>
    public void HandleClusterVersion() => _storageVersion.Update();

    /// <summary>Starts the periodic tasks that are due. Called on the member loop at every tick.</summary>
    public void Tick(RaftNode node)
    {
        local.State.LastIndex = node.LogEntries.LastIndex;
        _publisher.PublishUnlessReady();
        FastForward();
        local.Silence.Tick();
        Ticked?.Invoke();
        if (IsDue(ref _lastVersionCheck, s_versionInterval))
        {
            _storageVersion.Update();
            _clusterVersion.Check();
        }

        if (local.IsLeader)
        {
            TickAsLeader();
        }

        progress.Tick(node);
        _learners.Tick(node);
        _watchdog.Tick(node, progress.CommitsTimeOut);
    }

    private void TickAsLeader()
    {
        if (IsDue(ref _lastExpiry, s_expireInterval))
        {
            _leases.RevokeExpired();
        }

        if (_options.LeaseCheckpoint && IsDue(ref _lastCheckpoint, _options.LeaseCheckpointInterval))
        {
            checkpoints.Propose(local.State.Term);
        }

        if (local.Cluster.DowngradeTarget is not null && IsDue(ref _lastDowngradeCheck, _options.DowngradeCheckInterval))
        {
            _clusterVersion.Check();
        }
    }

    private bool IsDue(ref long last, TimeSpan interval)
    {
        if (_time.GetElapsedTime(last) < interval)
        {
            return false;
        }

        last = _time.GetTimestamp();
        return true;
    }

    /// <summary>
    /// Shortens the first election timeout to about two ticks if at least two peers connect within five seconds of the start. A
    /// leader, if there is one, will then contact this member soon, so waiting longer would only delay an election
    /// (spec 04 §9.2).
    /// </summary>
    private void FastForward()
    {
        if (!_mayFastForward)
        {
            return;
        }

        int active = local.Cluster.Sorted.Count(peer => peer.Id != local.Id && local.IsConnected(peer.Id));
        if (active > 1)
        {
            int forward = _options.ElectionTicks - 2;
            _log.Info("initialized peer connections; fast-forwarding election ticks", _log.Local, ("forward-ticks", forward),
                ("forward-duration", forward * _options.HeartbeatInterval), ("election-ticks", _options.ElectionTicks),
                ("election-timeout", _options.ElectionTimeout), ("active-remote-members", active));
            AdvanceElection(forward);
        }

        _mayFastForward = active <= 1 && _time.GetElapsedTime(_start) < s_fastForwardLimit;
    }

    private void AdvanceElection(int ticks) => local.Inbox.Call(node =>
    {
        for (int tick = 0; tick < ticks && node.Leader == 0; tick++)
        {
            node.Tick();
        }
    });
}
