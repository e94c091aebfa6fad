using Quorate.Raft.Quorum;
using Quorate.Raft.Replication;

namespace Quorate.Raft;

/// <summary>
/// Replaces a leader whose heartbeats arrive while its entries do not, as on links that drop large packets. A follower with
/// nothing to write or apply names the end of its log in its heartbeat responses, in fields that etcd leaves empty and ignores.
/// That tells lost entries from slow disks, which another leader would not cure.
/// </summary>
public sealed partial class RaftNode
{
    /// <summary>Responses pass through the host's writer too, so one of them may be there at a tick.</summary>
    private bool ReportsIdleness => _options.HandsOverWhenStalled && _stalledTicks <= 1 && _log.Durable == _log.LastIndex
        && _log.Applied >= _log.Committed;

    private void AnswerHeartbeat(Message heartbeat) => Send(new Message
    {
        Type = MessageType.HeartbeatResp,
        To = heartbeat.From,
        Context = heartbeat.Context,
        Index = ReportsIdleness ? _log.LastIndex : 0,
        LogTerm = ReportsIdleness ? _log.LastTerm : 0,
    });

    /// <summary>
    /// Makes another voter campaign if a majority without this leader either has the first pending entry, or has been idle
    /// without it for some ticks. An ordinary transfer would wait for the successor to catch up. The pending entries may be
    /// lost, as in any election. Returns the successor, or 0.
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

        // Only the longest log gets the votes of all others.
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

        // A lost packet also holds up the heartbeats behind it until the stream is reopened, so the reports may have gaps.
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
            : new IdlePeriod(end, _ticks, _ticks);
    }
}
