using Quorate.Mvcc.Backing;
using Quorate.Raft;
using Quorate.Raft.Log;
using Quorate.Replication.Context;

namespace Quorate.Replication.Loop;

/// <summary>Decides how much of the log stays in memory for members that lag behind. Only the member loop uses it.</summary>
internal sealed class MemoryLogRetention(MemberContext local, RaftNode node, SnapshotSender snapshots, Backend database)
{
    private const ulong CompactionStep = 100;

    /// <summary>
    /// If the log in memory exceeds this many bytes, entries that all members have are dropped, even if that leaves fewer than
    /// <see cref="MemberOptions.SnapshotCatchUpEntries"/>.
    /// </summary>
    private const long SpareEntryBytes = 256 << 10;

    /// <summary>
    /// The larger limit that replaces <see cref="SpareEntryBytes"/> if the leader does not report which entries all members have,
    /// as etcd does not. An eighth of it applies once the log has not grown for <see cref="s_idleLog"/>.
    /// </summary>
    private const long UncertainEntryBytes = 16 << 20;

    private static readonly TimeSpan s_idleLog = TimeSpan.FromSeconds(5);

    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private long _lastTick;

    /// <summary>The last index of the log, and the timestamp of the tick at which that index was first seen.</summary>
    private (ulong Index, long Since) _logEnd;

    /// <summary>
    /// The index up to which all members were known or assumed to have the log at the last tick (see
    /// <see cref="FindReplicated"/>); null if it is unknown.
    /// </summary>
    private ulong? _replicated;

    private bool IsIdle =>
        _logEnd.Index == node.LogEntries.LastIndex && _time.GetElapsedTime(_logEnd.Since, _lastTick) >= s_idleLog;

    private long SpareBytes => (_replicated <= node.Replicated, IsIdle) switch
    {
        (true, _) => SpareEntryBytes,
        (false, true) => UncertainEntryBytes / 8,
        (false, false) => UncertainEntryBytes,
    };

    /// <param name="now">The timestamp of the tick.</param>
    public void Tick(long now)
    {
        RaftLog log = node.LogEntries;
        _lastTick = now;
        _logEnd = _logEnd.Index == log.LastIndex ? _logEnd : (log.LastIndex, now);
        _replicated = FindReplicated(log);
        Compact();
    }

    /// <summary>
    /// Removes entries from memory that no member is expected to need. The entries after a snapshot are kept for its receiver
    /// while it is sent, and for some time afterwards (spec 04 §9.7). But a lagging member cannot make the log exceed its memory
    /// limit: it is better that it needs a snapshot than that the others exit.
    /// </summary>
    public void Compact()
    {
        RaftLog log = node.LogEntries;
        if (log.Bytes > _options.MaxEntryBytes)
        {
            log.Compact(log.FindCompaction(_options.MaxEntryBytes / 2));
        }

        if (snapshots.HoldsLog())
        {
            return;
        }

        ulong kept = _options.SnapshotCatchUpEntries, through = log.Applied - Math.Min(kept, log.Applied);
        if (_replicated < through && database.Size >= Math.Max(_options.MaxEntryBytes / 2, 4 * log.Bytes))
        {
            // Keep the entries that a lagging member lacks, beyond the usual number. Sending it a snapshot of a large database
            // would cost far more.
            through = _replicated.Value;
        }

        // The log keeps its entries in a list, and removing some from the front moves all remaining ones. So wait until enough
        // can be removed at once to be worth that cost.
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
    /// Returns the index up to which all members have the log, not counting those that need a snapshot anyway; null if it is
    /// unknown. A leader also gives the index to the core for its heartbeats. A follower keeps old entries only in case it
    /// becomes the leader of a member that lags, and takes this index from the leader's heartbeats. If they do not carry it, the
    /// follower assumes that all members have what it has applied, provided that all have been connected for
    /// <see cref="SnapshotSender.HoldTime"/>.
    /// </summary>
    private ulong? FindReplicated(RaftLog log)
    {
        if (node.Role == RaftRole.Leader)
        {
            return node.Replicated = node.Status().Progress.Values.Min(member =>
                member.Next > log.CompactedIndex ? Math.Max(member.Match, log.CompactedIndex) : (ulong?)null) ?? 0;
        }

        if (node.Replicated > 0)
        {
            return node.Replicated;
        }

        DateTimeOffset settled = _time.GetUtcNow() - SnapshotSender.HoldTime;
        bool areAllConnected = node.ConfState.Voters.Concat(node.ConfState.Learners)
            .All(member => member == node.Id || local.Transport.ActiveSince(member) <= settled);
        return areAllConnected ? log.Applied : null;
    }
}
