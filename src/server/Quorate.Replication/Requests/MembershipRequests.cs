using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Requests;

/// <summary>Adds, removes, updates and promotes members at an operator's request (spec 03 §3).</summary>
internal sealed class MembershipRequests(MemberContext local, Proposer proposer, ReadBarrier reads, AuthStore auth)
{
    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private readonly MemberLogger _log = local.Log;
    private readonly MembershipChangeCheck _check = new(local);
    private readonly PromotionCheck _promotion = new(local, reads);
    private readonly LeaderLocator _leader = new(local);

    public async Task<ClusterMember> AddAsync(IReadOnlyList<string> peerUrls, bool isLearner, CancellationToken cancellation)
    {
        if (isLearner)
        {
            await _promotion.CatchUpWithGoLeaderAsync(cancellation).ConfigureAwait(false);
        }

        ClusterMember member = NewMember(peerUrls, isLearner);
        if (await _check.CheckAddAsync(member, cancellation).ConfigureAwait(false) is { } refusal)
        {
            throw refusal;
        }

        ConfChangeType type = isLearner ? ConfChangeType.AddLearnerNode : ConfChangeType.AddNode;
        byte[] context = isLearner ? LearnerAddition.ContextOf(member, _options.MaxLearners) : member.ToJson();
        await proposer.ProposeChangeAsync(type, member.Id, context, cancellation).ConfigureAwait(false);
        return member;
    }

    public ClusterMember NewMember(IReadOnlyList<string> peerUrls, bool isLearner)
    {
        string[] urls = [.. peerUrls.Order(StringComparer.Ordinal)];
        return new ClusterMember(NewMemberId(urls), urls, "", [], isLearner);
    }

    public async Task RemoveAsync(ulong id, TimeSpan notice, CancellationToken cancellation)
    {
        if (await _check.CheckRemoveAsync(id, cancellation).ConfigureAwait(false) is { } refusal)
        {
            throw refusal;
        }

        try
        {
            await RemovalNotice.AroundAsync(local, id, notice,
                () => proposer.ProposeChangeAsync(ConfChangeType.RemoveNode, id, default, cancellation)).ConfigureAwait(false);
        }
        catch (EtcdException) when (id == local.Id && local.Lifetime.IsRemovalKnownToMajority)
        {
            // The others disconnect a member as soon as they apply its removal, so it may never hear that the entry is committed.
            // But they have confirmed the removal, and the caller could not ask this member again.
        }
    }

    /// <summary>
    /// Changes a member's peer URLs. Members of etcd before 3.5.31 replace the whole member by the one in the request: without
    /// the learner flag, they would turn a learner into a voter (spec 04 §8.6).
    /// </summary>
    public async Task UpdateAsync(ulong id, IReadOnlyList<string> peerUrls, CancellationToken cancellation)
    {
        // The request must carry the member's current learner flag, so catch up first, unless the member is known to be a voter:
        // a voter never becomes a learner again. Waiting in that case too would prevent the update of a member that cannot catch
        // up because its URL is wrong.
        if (local.Cluster.Members.GetValueOrDefault(id) is not { IsLearner: false })
        {
            await _promotion.CatchUpWithGoLeaderAsync(cancellation).ConfigureAwait(false);
        }

        bool isLearner = local.Cluster.Members.TryGetValue(id, out ClusterMember? known) && known.IsLearner;
        try
        {
            await ProposeAsync(isLearner).ConfigureAwait(false);
        }
        catch (EtcdException error) when (isLearner && error.Kind == EtcdErrorKind.MemberNotLearner)
        {
            // The learner was promoted meanwhile. A voter never becomes a learner again.
            await ProposeAsync(asLearner: false).ConfigureAwait(false);
        }

        Task ProposeAsync(bool asLearner) => proposer.ProposeChangeAsync(
            ConfChangeType.UpdateNode, id, new ClusterMember(id, peerUrls, "", [], asLearner).ToJson(), cancellation);
    }

    public async Task PromoteAsync(ulong id, ForwardedCaller? caller, CancellationToken cancellation)
    {
        long started = _time.GetTimestamp();
        bool wasVoter = IsVoter(), mayHaveSucceeded = false;
        try
        {
            while (!await TryPromoteAsync(id, caller, started, cancellation).ConfigureAwait(false))
            {
                mayHaveSucceeded = !wasVoter;
            }
        }
        catch (EtcdException error) when (mayHaveSucceeded && (error.Kind == EtcdErrorKind.MemberNotLearner || IsVoter()))
        {
            // An earlier attempt has promoted the learner, and only its response was lost.
        }
        catch (EtcdException error) when (mayHaveSucceeded && error.Kind is EtcdErrorKind.LearnerNotReady
            or EtcdErrorKind.UnhealthyCluster or EtcdErrorKind.NotLeader)
        {
            // This refusal does not prove that the promotion has failed. A new leader knows nothing of the learner's progress
            // yet, but may have the earlier attempt in its log. So catch up, and look whether the learner has become a voter.
            await reads.WaitAsync(cancellation).ConfigureAwait(false);
            if (!IsVoter())
            {
                throw EtcdErrors.TimedOut.With($"an earlier attempt may still promote the learner; the last got {error.Message}");
            }
        }

        bool IsVoter() => local.Cluster.Members.GetValueOrDefault(id) is { IsLearner: false };
    }

    /// <summary>Asks the leader for a promotion. Returns false if no answer came and there is time to ask again.</summary>
    private async Task<bool> TryPromoteAsync(ulong id, ForwardedCaller? caller, long started, CancellationToken cancellation)
    {
        if (await _leader.WaitForLeaderAsync(started, cancellation).ConfigureAwait(false) is not { } leader)
        {
            await PromoteLocalAsync(id, cancellation).ConfigureAwait(false);
            return true;
        }

        CancellationToken nextLeader = local.NextLeader;
        if (local.LeaderId != leader.Id)
        {
            return false;
        }

        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, nextLeader);
        try
        {
            if (await _promotion.FindRefusalToForwardAsync(leader.Id, id, either.Token).ConfigureAwait(false) is { } refusal)
            {
                throw refusal;
            }

            await local.Transport.PromoteAsync(leader, id, caller, either.Token).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException) when (nextLeader.IsCancellationRequested && !cancellation.IsCancellationRequested)
        {
            // A leader that has fallen silent would keep the call waiting, so the next one is asked.
            if (_time.GetElapsedTime(started) >= _options.RequestTimeout)
            {
                throw EtcdErrors.TimedOut;
            }

            return false;
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.TimedOut
            && _time.GetElapsedTime(started) < _options.RequestTimeout)
        {
            if (error is UnexplainedFailureException && auth.IsEnabled)
            {
                // If that member still leads after a read, it has not failed, but has refused the caller.
                await reads.WaitAsync(cancellation).ConfigureAwait(false);
                if (!nextLeader.IsCancellationRequested)
                {
                    throw PromotionCheck.ReferTo(leader);
                }
            }

            // The leader could not be reached. There may be a new one soon.
            await _leader.PauseAsync(nextLeader, cancellation).ConfigureAwait(false);
            return false;
        }
    }

    /// <summary>Promotes a learner on the leader, if the learner has caught up (spec 03 §3.5).</summary>
    public async Task PromoteLocalAsync(ulong id, CancellationToken cancellation)
    {
        try
        {
            await PromoteIfReadyAsync(id, cancellation).ConfigureAwait(false);
            _options.Metrics.Promotions.Add();
        }
        catch (EtcdException error)
        {
            _options.Metrics.CountPromotionFailure(error.Message);
            throw;
        }
    }

    private async Task PromoteIfReadyAsync(ulong id, CancellationToken cancellation)
    {
        await reads.CatchUpAsync(cancellation).ConfigureAwait(false);
        if (await _promotion.FindRefusalAsync(id, cancellation).ConfigureAwait(false) is { } notReady)
        {
            _log.Error("rejecting promote learner: learner is not ready", ("ready-percent-threshold", PromotionCheck.ReadyShare),
                ("error", notReady.Message), ("remedy", notReady.Advice));
            throw notReady;
        }

        byte[] context = new ClusterMember(id, [], "", [], false).ToJson(isPromotion: true);
        await proposer.ProposeChangeAsync(ConfChangeType.AddNode, id, context, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Creates a member id from the peer URLs and the time in seconds. If a current or removed member has that id, tries the next
    /// second: ids are never reused.
    /// </summary>
    private ulong NewMemberId(string[] urls)
    {
        ClusterView view = local.Cluster;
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
}
