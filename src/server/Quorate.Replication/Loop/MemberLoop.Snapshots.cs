using Quorate.Raft;
using Quorate.Replication.Applying;

namespace Quorate.Replication.Loop;

/// <summary>Snapshots for members that lag behind, and the part of the log that is kept in memory for them.</summary>
internal sealed partial class MemberLoop
{
    private const int MaxSnapshotsUnderWay = 16;
    private const ulong CompactionStep = 100;

    /// <summary>
    /// Entries that all members have are dropped beyond this size in bytes, however few they are. The second applies after a
    /// while without new entries.
    /// </summary>
    private const long SpareEntryBytes = 16 << 20;
    private const long IdleEntryBytes = 2 << 20;

    private static readonly TimeSpan s_idleLog = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan s_holdAfterSnapshot = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_firstPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(16);

    private readonly HashSet<ulong> _snapshotsUnderWay = [];
    private readonly Dictionary<ulong, (long Since, TimeSpan Pause)> _failedSnapshots = [];
    private long _holdLogFrom;
    private bool _holdsLog;

    /// <summary>The last index of the log, and the tick at which it was first seen.</summary>
    private (ulong Index, long Since) _logEnd;

    /// <summary>The last entry that all members had at the last tick, except those that need a snapshot.</summary>
    private ulong? _replicated;

    /// <summary>Returns the size of the database in bytes.</summary>
    public required Func<long> DatabaseSize { get; init; }

    private long SpareBytes =>
        _logEnd.Index == _node.LogEntries.LastIndex && _time.GetElapsedTime(_logEnd.Since, _lastTick) >= s_idleLog
            ? IdleEntryBytes : SpareEntryBytes;

    /// <summary>
    /// Describes the snapshot that the core wants to send. The applier captures the state only afterwards, at this index or a
    /// later one.
    /// </summary>
    private Snapshot? DescribeSnapshot()
    {
        ulong applied = _node.LogEntries.Applied;
        return applied == 0 || _node.LogEntries.TermAt(applied) is not { } term
            ? null
            : new Snapshot(new SnapshotMetadata(applied, term, _node.ConfState), default);
    }

    /// <summary>
    /// Allows one snapshot at a time to each member, and only after a pause if the last one failed: each attempt sends the whole
    /// database.
    /// </summary>
    private bool MaySendSnapshot(ulong member) => _snapshotsUnderWay.Count < MaxSnapshotsUnderWay
        && !_snapshotsUnderWay.Contains(member)
        && !(_failedSnapshots.TryGetValue(member, out (long Since, TimeSpan Pause) failed)
            && _time.GetElapsedTime(failed.Since) < failed.Pause)
        && _transport.PrepareSnapshot(member);

    private void BeginSnapshot(Message message)
    {
        ulong target = message.To, term = message.Term;
        _snapshotsUnderWay.Add(target);
        Applier.Capture(captured =>
        {
            var full = new Message
            {
                Type = MessageType.Snap,
                To = target,
                From = _node.Id,
                Term = term,
                Snapshot = captured.ToSnapshot(),
            };
            _log.Info("sending merged snapshot", _log.Local, ("snapshot-index", captured.Index),
                ("remote-peer-id", target.ToString("x")));
            _transport.SendSnapshot(full, captured.Database());
        });
    }

    private void EndSnapshot(ulong member, bool failed)
    {
        _snapshotsUnderWay.Remove(member);
        if (failed)
        {
            TimeSpan last = _failedSnapshots.TryGetValue(member, out (long Since, TimeSpan Pause) before) ? before.Pause
                : s_firstPause / 2;
            _failedSnapshots[member] = (_time.GetTimestamp(), 2 * last < s_longestPause ? 2 * last : s_longestPause);
        }
        else
        {
            _failedSnapshots.Remove(member);
            _holdsLog = true;
            _holdLogFrom = _time.GetTimestamp();
        }

        _node.ReportSnapshot(member, failed);
    }

    /// <summary>
    /// Removes entries from memory that no member is expected to need. The entries after a snapshot are kept for its receiver
    /// while it is sent, and for some time afterwards (spec 04 §9.7). But a lagging member cannot make the log exceed its memory
    /// limit.
    /// </summary>
    private void CompactLog()
    {
        RaftLog log = _node.LogEntries;
        if (log.Bytes > _options.MaxEntryBytes && !IsPlanted(Bug.LogWaitsForSnapshots))
        {
            log.Compact(log.FindCompaction(_options.MaxEntryBytes / 2));
        }

        if (_snapshotsUnderWay.Count > 0 || (_holdsLog && _time.GetElapsedTime(_holdLogFrom) < s_holdAfterSnapshot))
        {
            return;
        }

        _holdsLog = false;
        ulong kept = _options.SnapshotCatchUpEntries, through = log.Applied - Math.Min(kept, log.Applied);
        if (_replicated < through && DatabaseSize() >= Math.Max(_options.MaxEntryBytes / 2, 4 * log.Bytes))
        {
            // A snapshot of a large database costs far more than keeping entries for a member that restarts.
            through = _replicated.Value;
        }

        // Each compaction moves all other entries, so it waits until it removes a fair share.
        if (through > log.CompactedIndex + Math.Max(CompactionStep, (log.LastIndex - through) / 8))
        {
            log.Compact(through);
        }
        else if (log.Bytes > SpareBytes && _replicated > log.CompactedIndex)
        {
            log.Compact(Math.Min(_replicated.Value, log.FindCompaction(SpareBytes / 2)));
        }
    }

    /// <summary>
    /// Finds out how far all members have the log. Only the leader knows it. A follower needs old entries only if it becomes
    /// the leader of a member that lags, and assumes that none does while all have been connected for a while.
    /// </summary>
    private void UpdateReplicated()
    {
        RaftLog log = _node.LogEntries;
        _logEnd = _logEnd.Index == log.LastIndex ? _logEnd : (log.LastIndex, _lastTick);
        DateTimeOffset settled = _time.GetUtcNow() - s_holdAfterSnapshot;
        _replicated = _node.Role == RaftRole.Leader
            ? _node.Status().Progress.Values.Min(member =>
                member.Next > log.CompactedIndex ? Math.Max(member.Match, log.CompactedIndex) : (ulong?)null)
            : _node.ConfState.Voters.Concat(_node.ConfState.Learners)
                .All(member => member == _node.Id || _transport.ActiveSince(member) <= settled) ? log.Applied : null;
    }
}
