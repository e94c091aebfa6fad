using Quorate.Protocol.Verdicts;
using Quorate.Replication.Peers;
using Quorate.Server.Membership;

namespace Quorate.Replication.Context;

/// <summary>
/// What the peers have last said about themselves. With it, a member's verdict rests on the same facts as that of a client, which
/// asks all members. One task updates it, and any thread may read it.
/// </summary>
internal sealed class PeerReports
{
    /// <summary>The time that etcdctl gives a member for a linearizable read.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(5);

    private volatile Dictionary<ulong, Entry> _entries = [];
    private volatile Tuple<ulong, long> _smallestVoter = new(0, long.MaxValue);
    private Progress? _latest;

    /// <summary>A state of the cluster that every member should have reached by now.</summary>
    private Progress? _due;

    /// <summary>Whether there is a fault, whose end should be noticed soon.</summary>
    public bool HasFault => _entries.Values.Any(each => each.Condition is not null
        || each.Response?.Report?.Findings.Any(finding => Concern.From(finding).IsFault) == true);

    /// <summary>The other voter that can hold the least data, and how many bytes. A silent one keeps its last limit.</summary>
    public (ulong Id, long DataLimit) SmallestVoter => _smallestVoter.ToValueTuple();

    /// <summary>Null for a peer that has not responded, or that runs Go etcd or an earlier release.</summary>
    public ContactListResponse? ReportOf(ulong id) => ResponseOf(id)?.Report;

    /// <summary>Also for a peer that no longer responds. Empty if it is unknown.</summary>
    public string LastZoneOf(ulong id) => _entries.GetValueOrDefault(id)?.Zone ?? "";

    public RemoteCluster? ResponseOf(ulong id) => _entries.GetValueOrDefault(id)?.Response;

    /// <summary>The condition of a member if this member's connections do not show it; otherwise null.</summary>
    public MemberCondition? ConditionOf(ulong id) => _entries.GetValueOrDefault(id)?.Condition;

    public void Update(MemberContext local, PeerAnswer[] answers)
    {
        TimeProvider time = local.Options.Time;
        ulong leader = local.LeaderId;
        var told = answers.Where(each => each.IsOurs).ToDictionary(each => each.Member.Id, each => each.Cluster!);
        if (_latest is null || time.GetElapsedTime(_latest.Timestamp) >= s_patience)
        {
            // A Go leader does not report its index.
            ulong applied = AppliedBy(leader) ?? told.Keys.Append(local.Id).Max(id => AppliedBy(id) ?? 0);
            (_due, _latest) = (_latest, new Progress(time.GetTimestamp(), leader, applied));
        }

        // An election delays all members.
        bool isSteady = leader != 0 && _due?.Leader == leader;
        _entries = local.Cluster.Sorted.ToDictionary(member => member.Id,
            member => new Entry(told.GetValueOrDefault(member.Id), Judge(member.Id), DataLimitOf(member.Id),
                told.GetValueOrDefault(member.Id)?.Report?.Zone ?? LastZoneOf(member.Id)));
        _smallestVoter = local.Cluster.Voters.Select(voter => Tuple.Create(voter.Id, DataLimitOf(voter.Id)))
            .MinBy(voter => voter.Item2) ?? _smallestVoter;

        long DataLimitOf(ulong id) => told.GetValueOrDefault(id) switch
        {
            null => _entries.GetValueOrDefault(id)?.DataLimit ?? long.MaxValue,
            { Report.DataLimit: > 0 and long limit } => limit,
            _ => long.MaxValue,
        };

        ulong? AppliedBy(ulong id) => id == local.Id ? local.AppliedIndex : told.GetValueOrDefault(id)?.AppliedIndex;

        MemberCondition? Judge(ulong id) => told.GetValueOrDefault(id)?.Report switch
        {
            { KnowsLeader: false } when isSteady => MemberCondition.Isolated,
            { IsStarting: true } when isSteady => MemberCondition.Behind,
            _ when isSteady && AppliedBy(id) < _due!.Applied && local.Cluster.Voters.Any(voter => voter.Id == id) =>
                MemberCondition.Behind,
            _ when !local.IsConnected(id) && told.GetValueOrDefault(leader)?.Report is { } ofLeader
                && ofLeader.Contacts.Any(contact => contact.MemberId == id && contact.IsConnected) => MemberCondition.Connected,
            _ => null,
        };
    }

    private sealed record Entry(RemoteCluster? Response, MemberCondition? Condition, long DataLimit, string Zone);

    private sealed record Progress(long Timestamp, ulong Leader, ulong Applied);
}
