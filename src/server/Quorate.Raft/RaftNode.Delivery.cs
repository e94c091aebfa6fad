using Quorate.Raft.Messages;
using Quorate.Raft.Quorum;
using Quorate.Raft.Replication;

namespace Quorate.Raft;

/// <summary>
/// Replaces a leader whose heartbeats reach the followers while its entries do not, as on links that drop large packets. A
/// follower that has nothing to write or apply is called idle. It reports the index and term of its last entry in its heartbeat
/// responses, in fields that etcd leaves empty and ignores. If a follower stays idle although the leader has sent it entries,
/// these entries are being lost. A follower with a slow disk is not idle, so it causes no change of leader, which would not help.
/// </summary>
internal sealed partial class RaftNode
{
    /// <summary>
    /// Whether this follower tells its leader that it has nothing to write or apply. One tick of waiting for the disk is
    /// tolerated, because responses to appends pass through the host's log writer even if there is nothing to write, and a tick
    /// may find one there.
    /// </summary>
    private bool ReportsIdleness => _stalledTicks <= 1 && _log.Durable == _log.LastIndex && _log.Applied >= _log.Committed;

    private void AnswerHeartbeat(Message heartbeat) => Send(new Message
    {
        Type = MessageType.HeartbeatResp,
        To = heartbeat.From,
        Context = heartbeat.Context,
        Index = ReportsIdleness ? _log.LastIndex : 0,
        LogTerm = ReportsIdleness ? _log.LastTerm : 0,
    });

    /// <summary>
    /// Makes another voter campaign if this leader's entries do not arrive. That requires a majority, not counting this leader,
    /// in which each voter either has the first uncommitted entry or has been idle without it for <paramref name="ticks"/> ticks,
    /// and at least one is idle. The successor is told to campaign at once, because an ordinary transfer would wait for it to
    /// catch up, which it cannot. Uncommitted entries may be lost, as in any election. Returns the successor's id, or 0 if there
    /// is none.
    /// </summary>
    internal ulong HandOverIfUndelivered(int ticks)
    {
        if (Role != RaftRole.Leader)
        {
            return 0;
        }

        (ulong Id, Progress Progress)[] fit = Array.FindAll(_others, other => !other.Progress.IsLearner
            && (IsStarved(other.Progress) || (other.Progress.RecentActive && other.Progress.Match > _log.Committed)));
        if (!fit.Any(other => IsStarved(other.Progress))
            || _configuration.Voters.Vote(fit.ToDictionary(other => other.Id, _ => true)) != VoteResult.Won)
        {
            return 0;
        }

        // Choose the voter with the most up-to-date log, because the others refuse their votes to a log that is behind their own.
        (ulong successor, Progress chosen) = fit.MaxBy(other =>
            (other.Progress.Idle?.LogEnd ?? (_term, other.Progress.Match), IsHeard(other.Progress), -other.Progress.Handovers));
        if (!IsHeard(chosen))
        {
            return 0;
        }

        chosen.Handovers++;
        Array.ForEach(_others, other => other.Progress.Idle = null);
        SendTimeoutNow(successor);
        return successor;

        // A follower is starved if it has reported for at least the given number of ticks that it has nothing to write although
        // it lacks entries, and its last such report is fewer than that many ticks old. Its reports may have gaps, because a lost
        // packet also holds up the heartbeats behind it until the stream is reopened.
        bool IsStarved(Progress each) => each.Idle is { } idle && idle.Last - idle.First >= ticks && _ticks - idle.Last < ticks;

        bool IsHeard(Progress each) => each.Idle is not { } idle || _ticks - idle.Last < _options.ElectionTick;
    }

    private void NoteIdleness(Message response, Progress progress)
    {
        (ulong, ulong) end = (response.LogTerm, response.Index);
        if (response.Index == 0 || _log.LastIndex == _log.Committed || progress.Match > _log.Committed
            || progress.State == ProgressState.Snapshot)
        {
            progress.Idle = null;
            return;
        }

        progress.Idle = progress.Idle is { } idle && idle.LogEnd == end
            ? idle with { Last = _ticks }
            : new LaggingFollowerIdlePeriod(end, _ticks, _ticks);
    }
}
