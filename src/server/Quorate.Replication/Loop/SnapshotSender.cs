using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Raft;
using Quorate.Raft.Messages;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;

namespace Quorate.Replication.Loop;

/// <summary>Sends snapshots to members that need entries which the log no longer has. Only the member loop uses it.</summary>
internal sealed class SnapshotSender(MemberContext local, RaftNode node, Applier applier)
{
    /// <summary>
    /// How long after a snapshot was sent the log keeps the entries that follow it, so that the receiver can catch up from there.
    /// </summary>
    public static readonly TimeSpan HoldTime = TimeSpan.FromSeconds(30);

    private const int MaxUnderWay = 16;

    private static readonly TimeSpan s_firstPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(16);

    private readonly TimeProvider _time = local.Options.Time;
    private readonly MemberLogger _log = local.Log;
    private readonly HashSet<ulong> _underWay = [];
    private readonly Dictionary<ulong, (long Since, TimeSpan Pause)> _failed = [];
    private long _holdLogFrom;
    private bool _holdsLog;

    private bool HasQuorumWithoutSnapshots =>
        node.ConfState.Voters.HasMajority(voter => local.IsConnected(voter) && !_failed.ContainsKey(voter));

    /// <summary>
    /// Describes the snapshot that the core wants to send. The applier captures the state only afterwards, at this index or a
    /// later one.
    /// </summary>
    /// <remarks>
    /// The message that is sent takes its index, term and configuration from the captured state, and the database is opened at
    /// that same commit. If the message named a later index than the database has, the receiver would never get the entries in
    /// between.
    /// </remarks>
    public Snapshot? Describe()
    {
        ulong applied = node.LogEntries.Applied;
        return applied == 0 || node.LogEntries.TermAt(applied) is not { } term
            ? null
            : new Snapshot(new SnapshotMetadata(applied, term, node.ConfState), default);
    }

    /// <summary>
    /// Allows one snapshot at a time to each member, and only after a pause if the last one failed: each attempt sends the whole
    /// database. The transport must be ready for it too. A member that has stopped serving because its keys differ from those of
    /// a majority sends none, because its wrong keys would spread.
    /// </summary>
    public bool MaySend(ulong member) => _underWay.Count < MaxUnderWay
        && local.Divergence.Reason is null
        && !_underWay.Contains(member)
        && !(_failed.TryGetValue(member, out (long Since, TimeSpan Pause) failed)
            && _time.GetElapsedTime(failed.Since) < (HasQuorumWithoutSnapshots ? failed.Pause : s_firstPause))
        && local.Transport.PrepareSnapshot(member);

    public void Begin(Message message)
    {
        ulong target = message.To, term = message.Term;
        _underWay.Add(target);
        applier.Capture(captured =>
        {
            var full = new Message
            {
                Type = MessageType.Snap,
                To = target,
                From = node.Id,
                Term = term,
                Snapshot = captured.ToSnapshot(),
            };
            _log.Info("sending merged snapshot", _log.Local, ("snapshot-index", captured.Index),
                ("remote-peer-id", target.ToString("x")));
            local.Transport.SendSnapshot(full, captured.Database());
        });
    }

    public void End(ulong member, bool failed)
    {
        _underWay.Remove(member);
        if (failed)
        {
            (_, TimeSpan last) = _failed.GetValueOrDefault(member, (0, s_firstPause / 2));
            _failed[member] = (_time.GetTimestamp(), DoublingPause.After(last, s_longestPause));
        }
        else
        {
            _failed.Remove(member);
            _holdsLog = true;
            _holdLogFrom = _time.GetTimestamp();
        }

        node.ReportSnapshot(member, failed);
    }

    /// <summary>
    /// Whether a snapshot is being sent, or was sent so recently that its receiver may still need the entries after it.
    /// </summary>
    public bool HoldsLog()
    {
        if (_underWay.Count > 0)
        {
            return true;
        }

        _holdsLog = _holdsLog && _time.GetElapsedTime(_holdLogFrom) < HoldTime;
        return _holdsLog;
    }
}
