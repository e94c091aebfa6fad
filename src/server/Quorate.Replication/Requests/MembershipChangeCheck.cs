using Grpc.Core;
using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Requests;

/// <summary>Refuses changes of the membership that could cost the cluster its quorum, and logs why (spec 03 §3).</summary>
internal sealed class MembershipChangeCheck(MemberContext local)
{
    /// <summary>A peer counts as healthy after it has been connected for this time.</summary>
    private static readonly TimeSpan s_healthInterval = TimeSpan.FromSeconds(5);

    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private readonly MemberLogger _log = local.Log;

    /// <summary>
    /// Checks a request to add a member. Returns null if it is allowed. A learner does not change the quorum, and its promotion
    /// has its own checks. So unlike in etcd, a learner can be added although the voters have not been connected for five seconds
    /// yet.
    /// </summary>
    public async Task<EtcdException?> CheckAddAsync(ClusterMember member, CancellationToken cancellation)
    {
        if (_options.StrictReconfigCheck
            && await new AddedUrlCheck(local).FindRefusalAsync(member, cancellation).ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        ClusterView view = local.Cluster;
        EtcdException? Rule(Func<ulong, bool> isUp) =>
            _options.StrictReconfigCheck ? QuorumChangeRules.CheckAdd(view, member.IsLearner, isUp) : null;
        return member.IsLearner ? Refused("add", member.Describe(), Rule(local.IsConnected))
            : Refused("add", member.Describe(), Rule(IsConnectedLongEnough))
                ?? await AskVotersAsync("add", member.Describe(), [local.Id], Rule, cancellation).ConfigureAwait(false);
    }

    /// <summary>Checks a request to remove a member. Returns null if it is allowed.</summary>
    public async Task<EtcdException?> CheckRemoveAsync(ulong id, CancellationToken cancellation)
    {
        ClusterView view = local.Cluster;
        return !_options.StrictReconfigCheck ? null
            : Refused("remove", $"{id:x}", QuorumChangeRules.CheckRemove(view, id, IsConnectedLongEnough, local.IsConnected(id)))
                ?? await AskVotersAsync("remove", $"{id:x}", [local.Id, id],
                    isUp => QuorumChangeRules.CheckRemaining(view, id, isUp),
                    cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Checks a membership change on the member loop when it is proposed, and returns null if it is allowed. It was already
    /// checked when it was requested, but other changes may have been made since, and together they could cost the cluster its
    /// quorum. The leader also checks the changes that other members forward to it.
    /// </summary>
    public EtcdException? CheckProposed(RaftNode node, ConfChange change)
    {
        ClusterView view = local.Cluster;
        if (change.Type == ConfChangeType.RemoveNode)
        {
            EtcdException? refusal = QuorumChangeRules.CheckRemove(view, change.NodeId, local.IsConnected,
                local.IsConnected(change.NodeId))
                ?? (node.Role == RaftRole.Leader ? QuorumChangeRules.CheckRemaining(view, change.NodeId, local.IsConnected)
                    : null);
            return Refused("remove", change.NodeId.ToString("x"), _options.StrictReconfigCheck ? refusal : null);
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

        if (change.Type == ConfChangeType.UpdateNode)
        {
            return member.IsLearner && view.Members.TryGetValue(change.NodeId, out ClusterMember? known) && !known.IsLearner
                ? EtcdErrors.MemberNotLearner : null;
        }

        if (isPromotion)
        {
            if (node.Role == RaftRole.Leader && PromotionCheck.CheckShare(node, change.NodeId) is { } notReady)
            {
                return notReady;
            }

            return PromotionCheck.CheckUndisputed(view, change.NodeId) ?? Refused("promote", change.NodeId.ToString("x"),
                _options.StrictReconfigCheck ? QuorumChangeRules.CheckPromote(view, local.IsConnected) : null);
        }

        if (change.Type == ConfChangeType.AddLearnerNode && PromotionCheck.CheckNoneDisputed(view) is { } dispute)
        {
            // Log the reason, because if a Go member has forwarded the change, that member's client gets only a timeout.
            _log.Warn("rejecting a further learner", ("error", dispute.Message), ("remedy", dispute.Advice));
            return dispute;
        }

        return Refused("add", member.Describe(), _options.StrictReconfigCheck
            ? QuorumChangeRules.CheckAdd(view, change.Type == ConfChangeType.AddLearnerNode, local.IsConnected) : null);
    }

    /// <summary>
    /// Checks a quorum rule against the voters that answer a request now and have disk space. The state of the connections is not
    /// enough: a member that is suspended, or that waits for disk space, still counts as connected.
    /// </summary>
    /// <param name="answered">
    /// The ids of the members that count as up without being asked. Voters that answer are added to it, unless they report 0
    /// spare bytes on their disk.
    /// </param>
    private async Task<EtcdException?> AskVotersAsync(string change, string requested, HashSet<ulong> answered,
        Func<Func<ulong, bool>, EtcdException?> rule, CancellationToken cancellation)
    {
        List<Task<PeerAnswer>> asked = [.. local.Cluster.Voters.Where(each => !answered.Contains(each.Id))
            .Select(voter => local.AskAsync(voter, cancellation))];
        while (rule(answered.Contains) is { } refusal)
        {
            if (asked.Count == 0)
            {
                return Refused(change, requested, refusal, answered.Contains);
            }

            if (await asked.TakeFirstAsync().ConfigureAwait(false) is { IsOurs: true, Cluster.SpareBytes: not 0 } answer)
            {
                answered.Add(answer.Member.Id);
            }
        }

        return null;
    }

    /// <summary>
    /// Logs the refusal of a change, and returns it with advice that names the members which caused it. Returns null if there is
    /// no refusal.
    /// </summary>
    private EtcdException? Refused(string change, string requested, EtcdException? refusal, Func<ulong, bool>? answers = null)
    {
        if (refusal is null)
        {
            return null;
        }

        refusal = refusal.With(local.Findings.All.FirstOrDefault(each => each.Kind == ConcernKind.OtherCluster)?.Text
            ?? QuorumChangeRules.Explain(local.Cluster, answers ?? local.IsConnected, IsConnectedLongEnough));
        LogRefusal(change, requested, refusal);
        return refusal;
    }

    /// <summary>
    /// Whether a peer has been connected without interruption for at least five seconds. The local member always counts.
    /// </summary>
    private bool IsConnectedLongEnough(ulong id) =>
        id == local.Id || (local.Transport.ActiveSince(id) is { } since && _time.GetUtcNow() - since >= s_healthInterval);

    /// <param name="requested">The description of the member to add; for other changes, the member's id.</param>
    private void LogRefusal(string change, string requested, EtcdException refusal)
    {
        bool isUnhealthy = refusal.Kind == EtcdErrorKind.UnhealthyCluster;
        if (!isUnhealthy)
        {
            _log.Warn($"rejecting member {change}; started member will be less than quorum",
                ("number-of-started-member", local.Cluster.Sorted.Count(member => member.Name.Length > 0)),
                _log.Cluster, _log.Local);
        }

        string reason = isUnhealthy ? "local member has not been connected to majority peers, reconfigure breaks active quorum"
            : "not enough healthy members";
        _log.Warn($"rejecting member {change} request; {reason}", _log.Local,
            ($"requested-member-{change}{(change == "add" ? "" : "-id")}", requested),
            ("error", refusal.Message), ("remedy", refusal.Advice));
    }
}
