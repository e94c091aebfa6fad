using Grpc.Core;
using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;
using Quorate.Replication.Upkeep;
using Quorate.Server.Membership;

namespace Quorate.Server.Replication;

/// <summary>Changes of the membership and transfers of leadership (spec 03 §3, §4.7).</summary>
public sealed partial class Member
{
    /// <summary>A peer counts as healthy after it has been connected for this time.</summary>
    private static readonly TimeSpan s_healthInterval = TimeSpan.FromSeconds(5);

    public async Task<ClusterMember> AddMemberAsync(IReadOnlyList<string> peerUrls, bool isLearner,
        CancellationToken cancellation)
    {
        string[] urls = [.. peerUrls.Order(StringComparer.Ordinal)];
        var member = new ClusterMember(NewMemberId(urls), urls, "", [], isLearner);
        if (Options.StrictReconfigCheck
            && Refused("add", member.Describe(),
                Reconfiguration.CheckAdd(Cluster, isLearner, IsConnectedLongEnough)) is { } refusal)
        {
            throw refusal;
        }

        await ChangeAsync(isLearner ? ConfChangeType.AddLearnerNode
            : ConfChangeType.AddNode, member.Id, member.ToJson(), cancellation)
            .ConfigureAwait(false);
        return member;
    }

    public async Task RemoveMemberAsync(ulong id, CancellationToken cancellation)
    {
        if (Options.StrictReconfigCheck
            && Refused("remove", id.ToString("x"),
                Reconfiguration.CheckRemove(Cluster, id, IsConnectedLongEnough, IsConnected(id))) is { } refusal)
        {
            throw refusal;
        }

        await ChangeAsync(ConfChangeType.RemoveNode, id, default, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Changes a member's peer URLs. Members of etcd before 3.5.31 replace the whole member by the one in the request: without
    /// the learner flag, they would turn a learner into a voter (spec 04 §8.6).
    /// </summary>
    public async Task UpdateMemberAsync(ulong id, IReadOnlyList<string> peerUrls, CancellationToken cancellation)
    {
        bool isLearner = Cluster.Members.TryGetValue(id, out ClusterMember? known) && known.IsLearner;
        try
        {
            await ChangeAsync(ConfChangeType.UpdateNode, id, new ClusterMember(id, peerUrls, "", [], isLearner).ToJson(),
                cancellation)
                .ConfigureAwait(false);
        }
        catch (EtcdException error) when (isLearner && error.Kind == EtcdErrorKind.MemberNotLearner)
        {
            // The learner was promoted meanwhile. A voter never becomes a learner again.
            await ChangeAsync(ConfChangeType.UpdateNode, id, new ClusterMember(id, peerUrls, "", [], false).ToJson(),
                cancellation)
                .ConfigureAwait(false);
        }
    }

    public async Task PromoteMemberAsync(ulong id, string? token, CancellationToken cancellation)
    {
        if (IsLeader)
        {
            await PromoteLocalAsync(id, cancellation).ConfigureAwait(false);
            return;
        }

        long started = _time.GetTimestamp();
        while (true)
        {
            if (await WaitForLeaderAsync(started, cancellation).ConfigureAwait(false) is not { } leader)
            {
                await PromoteLocalAsync(id, cancellation).ConfigureAwait(false);
                return;
            }

            try
            {
                await _transport.PromoteAsync(leader, id, token, cancellation).ConfigureAwait(false);
                return;
            }
            catch (EtcdException error) when (error.Kind == EtcdErrorKind.TimedOut
                && _time.GetElapsedTime(started) < Options.RequestTimeout)
            {
                // The leader could not be reached. There may be a new one soon.
                await _time.PauseAsync(Options.HeartbeatInterval, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Promotes a learner on the leader, if the learner has caught up (spec 03 §3.5).</summary>
    public async Task PromoteLocalAsync(ulong id, CancellationToken cancellation)
    {
        try
        {
            await PromoteIfReadyAsync(id, cancellation).ConfigureAwait(false);
            Options.Metrics.Promotions.Add();
        }
        catch (EtcdException error)
        {
            Options.Metrics.CountPromotionFailure(error.Message);
            throw;
        }
    }

    private async Task PromoteIfReadyAsync(ulong id, CancellationToken cancellation)
    {
        await CatchUpAsync(cancellation).ConfigureAwait(false);
        if (await new PromotionCheck(this).FindRefusalAsync(id, cancellation).ConfigureAwait(false) is { } notReady)
        {
            _log.Error("rejecting promote learner: learner is not ready", ("ready-percent-threshold", PromotionCheck.ReadyShare),
                ("error", notReady.Message), ("remedy", notReady.Advice));
            throw notReady;
        }

        byte[] context = new ClusterMember(id, [], "", [], false).ToJson(isPromotion: true);
        await ChangeAsync(ConfChangeType.AddNode, id, context, cancellation).ConfigureAwait(false);
    }

    public async Task MoveLeaderAsync(ulong target, CancellationToken cancellation)
    {
        if (!IsLeader)
        {
            throw EtcdErrors.NotLeader;
        }

        if (!Cluster.Members.TryGetValue(target, out ClusterMember? member) || member.IsLearner)
        {
            throw EtcdErrors.BadLeaderTransferee;
        }

        if (target != Id)
        {
            await TransferAsync(target, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Creates an id from the URLs and the time in seconds. If a current or removed member has it, tries the next second: ids are
    /// never reused.
    /// </summary>
    private ulong NewMemberId(string[] urls)
    {
        ClusterView view = Cluster;
        DateTimeOffset time = _time.GetUtcNow();
        ulong id;
        do
        {
            id = MemberIds.OfAddedMember(urls, time);
            time = time.AddSeconds(1);
        }
        while (view.Removed.Contains(id) || view.Members.ContainsKey(id));
        return id;
    }

    public Task<RaftStatus> StatusAsync(CancellationToken cancellation) => OnLoopAsync(node => node.Status(), cancellation);

    /// <summary>Runs a function on the member loop, which owns the core.</summary>
    internal async Task<T> OnLoopAsync<T>(Func<RaftNode, T> function, CancellationToken cancellation)
    {
        var result = new TaskCompletionSource<T>(ContinuationOptions);
        _inbox.Call(node => result.TrySetResult(function(node)));
        using CancellationTokenRegistration canceled = cancellation.Register(() => result.TrySetCanceled(cancellation));
        using CancellationTokenRegistration ended = _ending.Token.Register(() =>
            result.TrySetException(EtcdErrors.ServerStopped));
        return await result.Task.ConfigureAwait(false);
    }

    private async Task ChangeAsync(ConfChangeType type, ulong target, ReadOnlyMemory<byte> context,
        CancellationToken cancellation)
    {
        ulong id = _ids.Next();
        await Propose(id, null, RaftWire.Encode(new ConfChange(id, type, target, context)), EntryType.ConfChange, cancellation)
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Checks a change on the loop when it is proposed. It was already checked when it was requested, but others may have been
    /// made since, and together they could cost the cluster its quorum. On the leader, this decides on the changes of all
    /// members.
    /// </summary>
    private EtcdException? CheckProposedChange(RaftNode node, ConfChangeV2 change)
    {
        if (change.Changes is not [ConfChangeSingle single] || IsPlanted(Bug.ChangesAreCheckedBeforeTheyWait))
        {
            return null;
        }

        ClusterView view = Cluster;
        if (single.Type == ConfChangeType.RemoveNode)
        {
            return Refused("remove", single.NodeId.ToString("x"), Options.StrictReconfigCheck
                ? Reconfiguration.CheckRemove(view, single.NodeId, IsConnected, IsConnected(single.NodeId)) : null);
        }

        ClusterMember member;
        bool isPromotion;
        try
        {
            member = ClusterMember.FromJson(change.Context.Span, out isPromotion);
        }
        catch (FormatException malformed)
        {
            // In the log, a malformed change would stop every member.
            return new EtcdException(StatusCode.InvalidArgument, malformed.Message);
        }

        if (single.Type == ConfChangeType.UpdateNode)
        {
            return member.IsLearner && view.Members.TryGetValue(single.NodeId, out ClusterMember? known) && !known.IsLearner
                ? EtcdErrors.MemberNotLearner : null;
        }

        if (isPromotion)
        {
            return node.Role == RaftRole.Leader && PromotionCheck.CheckShare(node, single.NodeId) is { } notReady ? notReady
                : Refused("promote", single.NodeId.ToString("x"), Options.StrictReconfigCheck
                    ? Reconfiguration.CheckPromote(view, IsConnected) : null);
        }

        return Refused("add", member.Describe(), Options.StrictReconfigCheck
            ? Reconfiguration.CheckAdd(view, single.Type == ConfChangeType.AddLearnerNode, IsConnected) : null);
    }

    /// <summary>Logs the refusal of a change, and returns it with the members at fault; null if there is no refusal.</summary>
    private EtcdException? Refused(string change, string requested, EtcdException? refusal)
    {
        if (refusal is null)
        {
            return null;
        }

        refusal = refusal.With(Reconfiguration.Explain(Cluster, IsConnected, IsConnectedLongEnough));
        LogRefusal(change, requested, refusal);
        return refusal;
    }

    private bool IsConnected(ulong id) => id == Id || _transport.ActiveSince(id) is not null;

    /// <summary>Whether a peer has been connected without interruption for some time. The local member always counts.</summary>
    private bool IsConnectedLongEnough(ulong id) =>
        id == Id || (_transport.ActiveSince(id) is { } since && _time.GetUtcNow() - since >= s_healthInterval);

    /// <param name="requested">The description of the member to add; for other changes, the member's id.</param>
    private void LogRefusal(string change, string requested, EtcdException refusal)
    {
        bool isUnhealthy = refusal.Kind == EtcdErrorKind.UnhealthyCluster;
        if (!isUnhealthy)
        {
            _log.Warn($"rejecting member {change}; started member will be less than quorum",
                ("number-of-started-member", Cluster.Sorted.Count(member => member.Name.Length > 0)), _log.Cluster, _log.Local);
        }

        string reason = isUnhealthy ? "local member has not been connected to majority peers, reconfigure breaks active quorum"
            : "not enough healthy members";
        _log.Warn($"rejecting member {change} request; {reason}", _log.Local,
            ($"requested-member-{change}{(change == "add" ? "" : "-id")}", requested),
            ("error", refusal.Message), ("remedy", refusal.Advice));
    }

    /// <param name="isHandover">
    /// Whether this member is stopping. The target may stop at the same time, so the transfer is given up when its connection is
    /// lost, or if it does not lead after an election timeout.
    /// </param>
    private async Task TransferAsync(ulong target, CancellationToken cancellation, bool isHandover = false)
    {
        long started = _time.GetTimestamp();
        _log.Info("leadership transfer starting", _log.Local, ("current-leader-member-id", LeaderId.ToString("x")),
            ("transferee-member-id", target.ToString("x")));
        _inbox.Post(new LoopEvent(LoopEventKind.Transfer, target));
        ulong before = Id;
        while (LeaderId != target)
        {
            await _time.PauseAsync(Options.HeartbeatInterval, cancellation).ConfigureAwait(false);
            if (_ending.IsCancellationRequested)
            {
                throw EtcdErrors.ServerStopped;
            }

            if (isHandover && (_transport.ActiveSince(target) is null || _time.GetElapsedTime(started) > Options.ElectionTimeout))
            {
                _log.Info("leadership transfer given up", _log.Local, ("transferee-member-id", target.ToString("x")));
                return;
            }
        }

        _log.Info("leadership transfer finished", _log.Local, ("old-leader-member-id", before.ToString("x")),
            ("new-leader-member-id", LeaderId.ToString("x")), ("took", _time.GetElapsedTime(started)));
    }

    /// <summary>
    /// Transfers leadership to the voter with the oldest connection before this member stops (spec 04 §9.3). Works once.
    /// </summary>
    public async Task HandOverAsync(CancellationToken cancellation = default)
    {
        if (Interlocked.Exchange(ref _hasHandedOver, 1) != 0)
        {
            return;
        }

        if (!IsLeader)
        {
            _log.Info("skipped leadership transfer; local server is not leader", _log.Local,
                ("current-leader-member-id", LeaderId.ToString("x")));
            return;
        }

        ClusterMember[] voters = [.. Cluster.Sorted.Where(member => !member.IsLearner)];
        if (voters.Length <= 1)
        {
            _log.Info("skipped leadership transfer for single voting member cluster", _log.Local);
            return;
        }

        using var limit = new CancellationTokenSource(Options.RequestTimeout, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellation);
        try
        {
            var tried = new HashSet<ulong>();
            while (IsLeader)
            {
                ulong target = voters.Where(member => member.Id != Id && !tried.Contains(member.Id))
                    .Select(member => (member.Id, Since: _transport.ActiveSince(member.Id)))
                    .Where(peer => peer.Since is not null)
                    .OrderBy(peer => peer.Since)
                    .Select(peer => peer.Id)
                    .FirstOrDefault();
                if (target == 0)
                {
                    throw EtcdErrors.UnhealthyCluster;
                }

                tried.Add(target);
                await TransferAsync(target, either.Token, isHandover: true).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            _log.Warn("leadership transfer failed", _log.Local, ("error", error.Message));
        }
    }
}
