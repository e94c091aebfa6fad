using Quorate.Fairness;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Upkeep.Alarms;

/// <summary>Tells how much data the running voters can hold, and how much room they have left. All sizes are in bytes.</summary>
/// <remarks>A voter that reports no limit, such as Go etcd, counts as having room. Only the member loop calls it.</remarks>
internal sealed class VoterMemory(MemberContext local)
{
    private const long Unlimited = long.MaxValue / 2;

    private readonly HeapPlan _heap = local.Options.Heap;

    /// <summary>The last limits of the other voters. One poll that fails must not change them.</summary>
    private Dictionary<ulong, long?> _limits = [];

    /// <summary>
    /// Whether this member reaches all voters that the leader reaches. Otherwise it would miss their room, and contradict the
    /// others.
    /// </summary>
    public bool ReachesAll => local.Cluster.Voters.All(voter => Reaches(voter.Id) || !LeaderReaches(voter.Id));

    /// <summary>The absent voters whose last limit is below both this member's limit and its data.</summary>
    public IEnumerable<ClusterMember> Outgrown => local.Cluster.Voters.Where(voter => !Reaches(voter.Id)
        && _limits.GetValueOrDefault(voter.Id) is long limit && limit < _heap.DataBytes
        && HostCapacityCheck.IsLower(limit, _heap.DataLimit));

    /// <summary>Returns the highest limit that a quorum of the running voters has, by the last poll of the peers.</summary>
    public long FindQuorumLimit()
    {
        _limits = local.Cluster.Voters.ToDictionary(voter => voter.Id, voter =>
            local.PeerReports.ResponseOf(voter.Id) is { } told ? LimitOf(told) : _limits.GetValueOrDefault(voter.Id));

        // A peer that has not answered yet is assumed to be like this member.
        return _limits.Where(voter => Reaches(voter.Key) || LeaderReaches(voter.Key))
            .Select(voter => voter.Value ?? _heap.DataLimit)
            .OrderDescending().Take(Majority.Of(_limits.Count)).LastOrDefault(_heap.DataLimit);
    }

    /// <summary>Asks the running voters how much data they can add before they reach a share of their limits.</summary>
    public async Task<Survey> AskAsync(double share)
    {
        (ulong applied, long own, Dictionary<ulong, long?> limits) = (local.AppliedIndex, _heap.DataBytes, _limits);
        ClusterMember[] voters = local.Cluster.Voters;
        var asked = voters.Where(voter => voter.Id != local.Id && Reaches(voter.Id))
            .ToDictionary(voter => voter.Id, voter => local.AskAsync(voter, local.Ending));
        Task patience = local.Options.Time.PauseAsync(local.Options.ElectionTimeout / 2, local.Ending);
        await Task.WhenAny(Task.WhenAll(asked.Values), patience).ConfigureAwait(false);
        local.Ending.ThrowIfCancellationRequested();

        List<long> rooms = local.IsLearner ? [] : [(long)(share * _heap.DataLimit) - _heap.DataBytes];
        bool allAnswered = true;
        foreach ((ulong id, Task<PeerAnswer> asking) in asked)
        {
            RemoteCluster? told = asking.IsCompletedSuccessfully && await asking.ConfigureAwait(false) is { IsOurs: true } answer
                ? answer.Cluster : null;

            // A peer that lags or is silent has yet to take what this member holds.
            long reported = told?.Report?.DataBytes ?? 0;
            long bytes = told?.AppliedIndex >= applied ? reported : Math.Max(reported, own);
            long limit = told is null ? limits.GetValueOrDefault(id) ?? _heap.DataLimit : LimitOf(told);
            rooms.Add((long)(share * limit) - bytes);
            allAnswered &= told is not null;
        }

        int quorum = Majority.Of(voters.Length);
        long? room = rooms.Count < quorum ? null : rooms.OrderDescending().ElementAt(quorum - 1);
        return new Survey(own, room, allAnswered);
    }

    private static long LimitOf(RemoteCluster told) => told.Report is { DataLimit: > 0 and long limit } ? limit : Unlimited;

    private bool Reaches(ulong id) => id == local.Id || local.IsConnected(id);

    private bool LeaderReaches(ulong id) => local.PeerReports.ConditionOf(id) == MemberCondition.Connected;

    /// <param name="OwnBytes">This member's data when it asked.</param>
    /// <param name="Room">The room that each voter of the quorum with the most has; null if no quorum is running.</param>
    public sealed record Survey(long OwnBytes, long? Room, bool AllAnswered);
}
