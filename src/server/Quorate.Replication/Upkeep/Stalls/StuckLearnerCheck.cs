using Quorate.Raft;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Upkeep.Stalls;

/// <summary>
/// Reports a joining learner that answers the leader, but receives none of the data that it lacks, as over a link that drops
/// large packets. It stays connected, so nothing else shows the fault. Only the member loop uses this class.
/// </summary>
internal sealed class StuckLearnerCheck(MemberContext local)
{
    /// <summary>
    /// A learner's log does not grow while it opens a copy of the database. It gets extra time for that, as if it handled only
    /// this many bytes per second.
    /// </summary>
    private const double BytesPerSecond = 1 << 20;

    /// <summary>A learner that has sent nothing for this long is down, and the verdict says so already.</summary>
    private static readonly TimeSpan s_silence = TimeSpan.FromSeconds(10);

    private readonly TimeSpan _patience = TimeSpan.FromSeconds(15 * Math.Max(1, local.Options.ElectionTimeout.TotalSeconds));
    private Dictionary<ulong, Position> _positions = [];

    /// <summary>Called at every tick. It counts ticks, so a pause of this process is not held against a learner.</summary>
    public void Tick(RaftNode node)
    {
        if (_positions.Count == 0 && !local.Cluster.Sorted.Any(IsJoining))
        {
            return;
        }

        ClusterMember[] learners = [.. local.Cluster.Sorted.Where(IsJoining)];
        _positions = learners.ToDictionary(learner => learner.Id, learner => Advance(node, learner.Id));
        local.Findings.Report("learners", learners.Where(learner => IsStuck(_positions[learner.Id])).Select(learner =>
            new Concern(ConcernKind.NeverStarted, learner.Id, $"Learner {learner.HexId} at {string.Join(',', learner.PeerUrls)} "
                + $"answers {local.Options.Name}, but receives no data. Check that large packets pass between them, which a "
                + "wrong MTU prevents. Then check the learner's log and its disk")),
            concern => local.IsConnected(concern.MemberId));
    }

    private bool IsJoining(ClusterMember member) => member is { IsLearner: true, HasPublished: false } && local.IsLeader
        && local.Transport.SinceLastContact(member.Id) < s_silence;

    private Position Advance(RaftNode node, ulong learner)
    {
        Position before = _positions.GetValueOrDefault(learner);
        ulong match = node.Status().Progress.GetValueOrDefault(learner).Match;

        // Only a new maximum counts, because a copy that breaks off begins again and again.
        long copied = Math.Max(before.Copied, local.Transport.CopiedBytes(learner));
        bool isWaiting = match < node.LogEntries.Committed && (match, copied) == (before.Match, before.Copied);
        return new Position(match, copied, isWaiting ? before.Ticks + 1 : 0);
    }

    private bool IsStuck(Position position) =>
        position.Ticks * local.Options.HeartbeatInterval >= _patience + TimeSpan.FromSeconds(position.Copied / BytesPerSecond);

    /// <param name="Match">The last index that the learner has stored.</param>
    /// <param name="Copied">The most bytes of the database that a copy to the learner has reached.</param>
    /// <param name="Ticks">For how many ticks both have stayed the same, although the learner lacks entries.</param>
    private readonly record struct Position(ulong Match, long Copied, long Ticks);
}
