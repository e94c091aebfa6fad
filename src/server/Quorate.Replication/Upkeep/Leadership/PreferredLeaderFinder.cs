using Quorate.Raft;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Upkeep.Leadership;

/// <summary>
/// Finds the voters to which this leader should hand over: those that have a higher --leader-priority, and have been healthy and
/// up to date for a minute. For an hour after such a handover, that period is twice as long, and each further handover in that
/// time doubles it again, up to 32 minutes. So a member that keeps losing the leadership does not keep getting it back.
/// </summary>
internal sealed class PreferredLeaderFinder(MemberContext local)
{
    private const int MaxDoublings = 5;

    private static readonly TimeSpan s_probation = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_memory = TimeSpan.FromHours(1);

    private readonly TimeProvider _time = local.Options.Time;
    private readonly Dictionary<ulong, long> _healthySince = [];
    private (int Count, long Last) _handovers;
    private (ulong Index, long At) _lastCheck;

    public bool HasCandidate => _healthySince.Count > 0 && _healthySince.Keys.Any(IsCandidate);

    private int Doublings => _time.GetElapsedTime(_handovers.Last) < s_memory ? Math.Min(_handovers.Count, MaxDoublings) : 0;

    public bool IsCandidate(ulong voter) =>
        _healthySince.TryGetValue(voter, out long since) && _time.GetElapsedTime(since) >= s_probation * (1 << Doublings);

    /// <summary>
    /// On the leader, updates once per election timeout which voters have a higher priority and are healthy and caught up. Called
    /// on the member loop at every tick.
    /// </summary>
    public void Tick(RaftNode node)
    {
        node.Rank ??= RankOf;
        if (node.Role != RaftRole.Leader)
        {
            _healthySince.Clear();
        }
        else if (_time.GetElapsedTime(_lastCheck.At) >= local.Options.ElectionTimeout)
        {
            ulong[] healthy = [.. local.Cluster.Voters.Where(voter => Outranks(voter.Id) && IsCurrent(node, voter))
                .Select(voter => voter.Id)];
            _lastCheck = (node.LogEntries.Committed, _time.GetTimestamp());
            _healthySince.Keys.Except(healthy).ToList().ForEach(voter => _healthySince.Remove(voter));
            Array.ForEach(healthy, voter => _healthySince.TryAdd(voter, _lastCheck.At));
        }
    }

    public void NoteHandover(ulong successor)
    {
        _handovers = (Doublings + 1, _time.GetTimestamp());
        _healthySince.Clear();
        string? name = local.Cluster.Members.GetValueOrDefault(successor)?.Name;
        local.Changes.Record("MoveLeader",
            $"handed the leadership to {name}, because its --leader-priority is above {local.Options.LeaderPriority}");
    }

    /// <summary>
    /// Ranks a voter as a successor, whatever the reason for the handover. A higher --leader-priority comes first, and then a
    /// shorter election timeout. A voter that has not reported them counts as having priority 0 and this member's timeout.
    /// </summary>
    private (long, long) RankOf(ulong voter) => local.PeerReports.ReportOf(voter) is { ElectionTimeoutMs: > 0 } report
        ? (report.LeaderPriority, -report.ElectionTimeoutMs) : (0, -(long)local.Options.ElectionTimeout.TotalMilliseconds);

    /// <summary>
    /// Whether a voter has a higher priority than this leader and is fit to lead. It is not fit if it reports a fault or a slow
    /// or nearly full disk, or if it cannot reach a member that this leader reaches.
    /// </summary>
    private bool Outranks(ulong voter) => local.PeerReports.ConditionOf(voter) is null
        && local.PeerReports.ReportOf(voter) is
        { HasDiverged: false, IsDiskLow: false, IsCommitStalled: false, IsApplyStalled: false, IsStarting: false } report
        && report.LeaderPriority > local.Options.LeaderPriority
        && !report.Findings.Select(Concern.From)
            .Any(each => each.MemberId == voter && (each.IsFault || each.Kind == ConcernKind.SlowDisk))
        && report.Contacts.All(contact => contact.IsConnected || !local.IsConnected(contact.MemberId));

    private bool IsCurrent(RaftNode node, ClusterMember voter) =>
        local.IsConnected(voter.Id) && node.Status().Progress.GetValueOrDefault(voter.Id).Match >= _lastCheck.Index;
}
