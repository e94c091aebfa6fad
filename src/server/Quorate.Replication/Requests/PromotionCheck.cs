using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Raft;
using Quorate.Raft.Replication;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Requests;

/// <summary>
/// Decides whether a learner is fit to become a voter (spec 03 §3.5), and whether all members take it for a learner.
/// </summary>
internal sealed class PromotionCheck(MemberContext local, ReadBarrier reads)
{
    /// <summary>The share of the leader's log that a learner must have to be promoted, as in etcd.</summary>
    public const double ReadyShare = 0.9;

    private const string Updated = "its URLs were updated, so old patch releases of etcd take it for a voter";

    /// <summary>
    /// Refuses a learner that has less than <see cref="ReadyShare"/> of the leader's log, as etcd does. This check alone is not
    /// enough, because a learner that has died still passes it for a long time.
    /// </summary>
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
        return progress.IsLearner && share < ReadyShare
            ? NotReady($"the learner has {progress.Match} of {node.LogEntries.Durable} entries: check that it is up, and retry")
            : null;
    }

    /// <summary>
    /// Refuses to promote a disputed learner: one that old patch releases of etcd may take for a voter since its URLs were
    /// updated. Those members would not apply the promotion.
    /// </summary>
    public static EtcdException? CheckUndisputed(ClusterView view, ulong id) =>
        LearnerOf(view, id) is { } learner && view.DisputedLearners.Contains(id) ? Disputed("promote", learner, Updated) : null;

    /// <summary>
    /// Refuses to add a learner while an existing one is disputed, which means that old patch releases of etcd take it for a
    /// voter. The members would count different numbers of learners against the limit, so only some of them would add the new
    /// one.
    /// </summary>
    public static EtcdException? CheckNoneDisputed(ClusterView view) =>
        view.Sorted.FirstOrDefault(each => each.IsLearner && view.DisputedLearners.Contains(each.Id)) is { } learner
            ? Disputed("add a learner beside", learner, Updated)
            : null;

    /// <summary>Returns the refusal for a caller whose login does not count when a follower passes it on.</summary>
    public static EtcdException ReferTo(ClusterMember leader) => EtcdErrors.NotLeader.With(
        "the leader does not accept this login through another member: "
        + $"send the promotion to {string.Join(',', DialableUrls.ForAdvice(leader.ClientUrls, leader.PeerUrls))}");

    /// <summary>
    /// Returns why a learner must not be promoted now; null if it may be, or if the id is a voter's. It also refuses if this
    /// member does not lead, or does not know the id.
    /// </summary>
    public async Task<EtcdException?> FindRefusalAsync(ulong id, CancellationToken cancellation)
    {
        ulong committed = local.State.Committed;
        if (await local.OnLoopAsync(node => CheckShare(node, id), cancellation).ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        if (LearnerOf(local.Cluster, id) is not { } learner)
        {
            return null;
        }

        return CheckUndisputed(local.Cluster, id)
            ?? await FindObjectionAsync(id, cancellation).ConfigureAwait(false)
            ?? await CheckAliveAsync(learner, committed, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Returns why a follower must not forward a promotion to the leader; null if it may. The follower checks only if the leader
    /// may run Go etcd, because such a leader does not check that all members would apply the promotion.
    /// </summary>
    public async Task<EtcdException?> FindRefusalToForwardAsync(ulong leader, ulong id, CancellationToken cancellation)
    {
        if (!MayRunGo(leader))
        {
            return null;
        }

        EtcdException? objection = await FindObjectionAsync(id, cancellation).ConfigureAwait(false);
        await reads.WaitAsync(cancellation).ConfigureAwait(false);
        ClusterView view = local.Cluster;
        return view.Members.ContainsKey(id) ? objection ?? CheckUndisputed(view, id) : EtcdErrors.MemberNotFound;
    }

    /// <summary>
    /// If the leader may run Go etcd, waits until this member has applied all committed entries. Such a leader would not notice
    /// that this member has based a membership change on an outdated list of learners.
    /// </summary>
    public ValueTask CatchUpWithGoLeaderAsync(CancellationToken cancellation) =>
        local.LeaderId is not 0 and var leader && MayRunGo(leader) ? reads.WaitAsync(cancellation) : ValueTask.CompletedTask;

    private static ClusterMember? LearnerOf(ClusterView view, ulong id) =>
        view.Members.GetValueOrDefault(id) is { IsLearner: true } learner ? learner : null;

    private static EtcdException NotReady(string advice) => EtcdErrors.LearnerNotReady.With(advice);

    private static EtcdException Disputed(string change, ClusterMember learner, string cause) => new(
        StatusCode.FailedPrecondition,
        $"etcdserver: cannot {change} learner {learner.HexId}: {cause}; update its URLs again through a Quorate member")
    {
        Advice = $"send `etcdctl member update {learner.HexId} --peer-urls={string.Join(',', learner.PeerUrls)}` to a member "
            + "that runs Quorate, and try again",
    };

    /// <summary>
    /// Whether a peer may run Go etcd. Only Quorate announces that it appends a forwarded proposal in the term of its sending or
    /// not at all (<c>HonoursProposalTerms</c>), so any peer that has not announced this may.
    /// </summary>
    private bool MayRunGo(ulong id) => id != local.Id && !local.Transport.HonoursProposalTerms(id);

    /// <summary>
    /// Checks that a learner answers, and that it lags by less than an election timeout (Ongaro's thesis §4.2.1). As a voter, it
    /// may be needed for every write.
    /// </summary>
    /// <param name="committed">The commit index at the time of the request.</param>
    private async Task<EtcdException?> CheckAliveAsync(ClusterMember learner, ulong committed, CancellationToken cancellation)
    {
        MemberOptions options = local.Options;
        long start = options.Time.GetTimestamp();
        bool hasCaughtUp;
        while (!(hasCaughtUp = await local.OnLoopAsync(HasCaughtUp, cancellation).ConfigureAwait(false))
            && local.Transport.ActiveSince(learner.Id) is not null
            && options.Time.GetElapsedTime(start) < options.ElectionTimeout)
        {
            await options.Time.PauseAsync(options.HeartbeatInterval / 10, cancellation).ConfigureAwait(false);
        }

        PeerAnswer answer = await local.AskAsync(learner, cancellation).ConfigureAwait(false);
        if (!answer.IsOurs)
        {
            return NotReady($"{learner.Label} does not respond: start it, or remove it with "
                + $"`etcdctl member remove {learner.HexId}`");
        }

        if (FindLackOfRoom(answer.Cluster!.Report) is { Length: > 0 } obstacle)
        {
            return NotReady($"{learner.Label} cannot hold the data: {obstacle}");
        }

        return hasCaughtUp ? null : NotReady($"{learner.Label} does not keep up with the leader: look at its disk and network");

        bool HasCaughtUp(RaftNode node) => node.Status().Progress.GetValueOrDefault(learner.Id).Match >= committed;
    }

    /// <summary>Compares the data with the learner's limits. Go etcd reports none, and passes.</summary>
    private string FindLackOfRoom(ContactListResponse? learner)
    {
        if (learner is not { DataLimit: > 0 })
        {
            return "";
        }

        // The peers' reports may be seconds old, so only their limits count. A learner that is starting lacks part of the data.
        ContactListResponse own = local.Report(), sizes = learner.IsStarting ? own : learner;
        IEnumerable<ContactListResponse> voters = local.Cluster.Voters.Select(voter => local.PeerReports.ReportOf(voter.Id))
            .OfType<ContactListResponse>().Where(voter => voter.DataLimit > 0).Append(own)
            .Select(voter => new ContactListResponse(sizes) { Quota = voter.Quota, DataLimit = voter.DataLimit });
        return HostCapacityCheck.Of(learner.Quota > 0 ? learner.Quota : long.MaxValue, freeSpace: long.MaxValue,
            learner.DataLimit, voters).Obstacle;
    }

    /// <summary>
    /// Asks the Go members whether they take a learner for a voter. Old patch releases may do so after an update of the learner's
    /// URLs. This member may not know of that update, because it may have received it within a snapshot of a Go member. Returns
    /// the refusal of the promotion if a member takes the learner for a voter; otherwise null.
    /// </summary>
    private async Task<EtcdException?> FindObjectionAsync(ulong id, CancellationToken cancellation)
    {
        PeerAnswer[] answers =
            await local.AskOthersAsync(local.Cluster.Sorted.Where(each => MayRunGo(each.Id)), cancellation).ConfigureAwait(false);
        if (answers.FirstOrDefault(Objects)?.Member is not { } objector)
        {
            return null;
        }

        // The peer rightly lists a voter if it has applied a promotion that this member has not applied yet. So catch up, and
        // refuse only if the member is still a learner here.
        await reads.WaitAsync(cancellation).ConfigureAwait(false);
        return LearnerOf(local.Cluster, id) is { } learner
            ? Disputed("promote", learner, $"member {objector.HexId} takes it for a voter since its URLs were updated")
            : null;

        // A Go member that is joining lists all members as voters until it has caught up. It publishes its own client URLs only
        // after that, so its answer counts only if it contains them.
        bool Objects(PeerAnswer peer) => peer is { IsOurs: true, Cluster: { } answer }
            && answer.Members.Any(each => each.Id == peer.Member.Id && each.HasPublished)
            && answer.Members.Any(each => each.Id == id && !each.IsLearner);
    }
}
