using Grpc.Core;
using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Replication.Membership;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Requests;

/// <summary>Decides whether a learner is fit to become a voter (spec 03 §3.5).</summary>
internal sealed class PromotionCheck(MemberContext local, ClusterStore cluster, ReadBarrier reads)
{
    /// <summary>etcd's rule: the part of the leader's log that a learner must have.</summary>
    public const double ReadyShare = 0.9;

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(2);

    /// <summary>Applies etcd's rule. A learner that has died still passes it for a long time.</summary>
    public static EtcdException? CheckShare(RaftNode node, ulong learner)
    {
        RaftStatus status = node.Status();
        if (status.Role != RaftRole.Leader)
        {
            return EtcdErrors.NotLeader;
        }

        if (!status.Progress.TryGetValue(learner, out MemberProgress progress))
        {
            return EtcdErrors.MemberNotFound;
        }

        double share = (double)progress.Match / Math.Max(1, node.LogEntries.Durable);
        return progress.IsLearner && share < ReadyShare && !IsPlanted(Bug.PromotesWhoNeverStarted)
            ? NotReady($"the learner has {progress.Match} of {node.LogEntries.Durable} entries: see that it runs, and try again")
            : null;
    }

    /// <summary>Returns why a learner must not be promoted now; null if it may be, or if the id is not a learner's.</summary>
    public async Task<EtcdException?> FindRefusalAsync(ulong id, CancellationToken cancellation)
    {
        ulong committed = local.State.Committed;
        if (await local.OnLoopAsync(node => CheckShare(node, id), cancellation).ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        if (local.Cluster.Members.GetValueOrDefault(id) is not { IsLearner: true } learner)
        {
            return null;
        }

        return await FindDisagreementAsync(id, cancellation).ConfigureAwait(false)
            ?? await CheckAliveAsync(learner, committed, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Returns why a follower must not forward a promotion; null if it may. A Go leader does not check that all members would
    /// apply it.
    /// </summary>
    public async Task<EtcdException?> FindRefusalToForwardAsync(ulong leader, ulong id, CancellationToken cancellation)
    {
        // Only Quorate announces that it honours the terms of proposals.
        if (local.Transport.HonoursProposalTerms(leader) || !IsLearner(id)
            || await FindDisagreementAsync(id, cancellation).ConfigureAwait(false) is not { } disagreement)
        {
            return null;
        }

        // The others are right if they have applied a promotion that this member has not applied yet.
        await reads.WaitAsync(cancellation).ConfigureAwait(false);
        return IsLearner(id) ? disagreement : null;
    }

    private bool IsLearner(ulong id) => local.Cluster.Members.GetValueOrDefault(id) is { IsLearner: true };

    private static EtcdException NotReady(string advice) => EtcdErrors.LearnerNotReady.With(advice);

    private Task<RemoteCluster?> AskAsync(ClusterMember peer, CancellationToken cancellation) =>
        local.Transport.GetClusterAsync(peer.PeerUrls, s_timeout, cancellation);

    /// <summary>
    /// Checks that a learner answers, and that it lags by less than an election timeout (Ongaro's thesis §4.2.1). As a voter, it
    /// may be needed for every write.
    /// </summary>
    /// <param name="committed">The commit index at the time of the request.</param>
    private async Task<EtcdException?> CheckAliveAsync(ClusterMember learner, ulong committed, CancellationToken cancellation)
    {
        if (IsPlanted(Bug.PromotesDeadLearner) || IsPlanted(Bug.PromotesWhoNeverStarted))
        {
            return null;
        }

        MemberOptions options = local.Options;
        long start = options.Time.GetTimestamp();
        bool hasCaughtUp;
        while (!(hasCaughtUp = await local.OnLoopAsync(HasCaughtUp, cancellation).ConfigureAwait(false))
            && local.Transport.ActiveSince(learner.Id) is not null
            && options.Time.GetElapsedTime(start) < options.ElectionTimeout)
        {
            await options.Time.PauseAsync(options.HeartbeatInterval / 10, cancellation).ConfigureAwait(false);
        }

        if (await AskAsync(learner, cancellation).ConfigureAwait(false) is not { } answer
            || !answer.IsOf(local.ClusterId, local.History))
        {
            return NotReady($"{learner.Label} does not answer: start it, or remove it with "
                + $"`etcdctl member remove {learner.HexId}`");
        }

        return hasCaughtUp ? null : NotReady($"{learner.Label} does not keep up with the leader: look at its disk and network");

        bool HasCaughtUp(RaftNode node) => node.Status().Progress.GetValueOrDefault(learner.Id).Match >= committed;
    }

    /// <summary>
    /// Returns an error if a member would refuse the promotion. Members of etcd before 3.5.31 and 3.6.12 consider a learner a
    /// voter after an update of its URLs, and then refuse the promotion that the others apply. The members would count different
    /// majorities (spec 04 §8.6).
    /// </summary>
    private async Task<EtcdException?> FindDisagreementAsync(ulong learner, CancellationToken cancellation)
    {
        ClusterMember[] others = [.. local.Cluster.Sorted.Where(each => each.Id != local.Id && each.Id != learner)];
        RemoteCluster?[] answers =
            await Task.WhenAll(others.Select(other => AskAsync(other, cancellation))).ConfigureAwait(false);
        foreach ((ClusterMember other, RemoteCluster? answer) in others.Zip(answers))
        {
            if (answer is null && cluster.LearnersCalledVoters.Contains(learner))
            {
                return Disagreement(other, "does not answer, and may take it for a voter since its URLs were updated");
            }

            if (answer is not null && answer.Members.Any(each => each.Id == learner && !each.IsLearner))
            {
                return Disagreement(other, "takes it for a voter since its URLs were updated");
            }
        }

        return null;

        EtcdException Disagreement(ClusterMember other, string problem) => new(StatusCode.FailedPrecondition,
            $"etcdserver: cannot promote learner {learner:x}: member {other.HexId} {problem}; "
            + "remove the learner, and add it again");
    }
}
