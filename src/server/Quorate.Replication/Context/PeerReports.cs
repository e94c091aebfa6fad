using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Context;

/// <summary>
/// What the peers have last said about themselves. With it, a member's verdict on the cluster's health rests on the same facts as
/// that of a client, which asks all members. One task updates it, and any thread may read it.
/// </summary>
internal sealed class PeerReports
{
    /// <summary>
    /// How far a voter or a replica may lag before it counts as behind. etcdctl gives a member as long for a linearizable read.
    /// </summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(5);

    private volatile Dictionary<ulong, Entry> _entries = [];
    private Progress? _latest;

    /// <summary>
    /// The leader and its applied index as they were at least <see cref="s_patience"/> ago. Every voter and replica should have
    /// reached that index by now.
    /// </summary>
    private Progress? _due;

    /// <summary>
    /// Whether the last poll has found a fault that a peer reports, or a member for which <see cref="ConditionOf"/> is not null.
    /// The peers are then polled more often, so that the recovery is noticed soon.
    /// </summary>
    public bool HasFault => _entries.Values.Any(each => each.Condition is not null
        || each.Response?.Report?.Findings.Any(finding => Concern.From(finding).IsFault) == true);

    /// <summary>
    /// Returns a peer's report about itself from the last poll; null if it did not respond to that poll, or runs Go etcd or a
    /// release of Quorate that sends no report.
    /// </summary>
    public ContactListResponse? ReportOf(ulong id) => ResponseOf(id)?.Report;

    /// <summary>Returns the zone that a peer last reported, even if it no longer responds; empty if it is unknown.</summary>
    public string LastZoneOf(ulong id) => _entries.GetValueOrDefault(id)?.Zone ?? "";

    /// <summary>Whether a member is a learner that last reported --join-as-learner, even if it no longer responds.</summary>
    public bool IsReplica(ClusterMember member) =>
        member.IsLearner && _entries.GetValueOrDefault(member.Id)?.StaysLearner == true;

    /// <summary>
    /// Like <see cref="IsReplica"/>, but asks a connected learner that has no report. The poll covers a learner only some seconds
    /// after its first copy has ended.
    /// </summary>
    public async Task<bool> IsReplicaAsync(MemberContext local, ClusterMember learner) => IsReplica(learner)
        || (ReportOf(learner.Id) is null && local.IsConnected(learner.Id)
            && await local.AskAsync(learner, local.Ending).ConfigureAwait(false)
                is { IsOurs: true, Cluster.Report.StaysLearner: true });

    public RemoteCluster? ResponseOf(ulong id) => _entries.GetValueOrDefault(id)?.Response;

    /// <summary>
    /// Returns a member's condition if the reports show something that this member's own connections do not, for example that it
    /// lags or knows no leader; otherwise null.
    /// </summary>
    public MemberCondition? ConditionOf(ulong id) => _entries.GetValueOrDefault(id)?.Condition;

    public void Update(MemberContext local, PeerAnswer[] answers)
    {
        TimeProvider time = local.Options.Time;
        ulong leader = local.LeaderId;
        var told = answers.Where(each => each.IsOurs).ToDictionary(each => each.Member.Id, each => each.Cluster!);
        if (_latest is null || time.GetElapsedTime(_latest.Timestamp) >= s_patience)
        {
            // The leader's applied index is unknown if it runs Go etcd or has not responded. Then the highest index of any member
            // stands in for it.
            ulong applied = AppliedBy(leader) ?? told.Keys.Append(local.Id).Max(id => AppliedBy(id) ?? 0);
            (_due, _latest) = (_latest, new Progress(time.GetTimestamp(), leader, applied));
        }

        // Judge members as behind or isolated only if the leader has stayed the same, because an election delays all of them.
        bool isSteady = leader != 0 && _due?.Leader == leader;
        _entries = local.Cluster.Sorted.ToDictionary(member => member.Id,
            member => new Entry(told.GetValueOrDefault(member.Id), Judge(member.Id),
                told.GetValueOrDefault(member.Id)?.Report?.Zone ?? LastZoneOf(member.Id), StaysLearner(member.Id)));

        // Replicas may have no route to each other, so the leader passes on which learners are replicas.
        bool StaysLearner(ulong id) => id == local.Id ? local.Options.StaysLearner
            : (told.GetValueOrDefault(id)?.Report ?? ContactOfLeader(id)?.Report)?.StaysLearner
                ?? _entries.GetValueOrDefault(id)?.StaysLearner ?? false;

        Contact? ContactOfLeader(ulong id) =>
            told.GetValueOrDefault(leader)?.Report?.Contacts.FirstOrDefault(contact => contact.MemberId == id);

        ulong? AppliedBy(ulong id) => id == local.Id ? local.AppliedIndex : told.GetValueOrDefault(id)?.AppliedIndex;

        MemberCondition? Judge(ulong id) => told.GetValueOrDefault(id)?.Report switch
        {
            { KnowsLeader: false } when isSteady => MemberCondition.Isolated,
            { IsStarting: true } when isSteady => MemberCondition.Behind,
            _ when isSteady && AppliedBy(id) < _due!.Applied
                && (StaysLearner(id) || local.Cluster.Voters.Any(voter => voter.Id == id)) => MemberCondition.Behind,
            _ when !local.IsConnected(id) && ContactOfLeader(id) is { IsConnected: true } => MemberCondition.Connected,
            _ => null,
        };
    }

    private sealed record Entry(RemoteCluster? Response, MemberCondition? Condition, string Zone, bool StaysLearner);

    private sealed record Progress(long Timestamp, ulong Leader, ulong Applied);
}
