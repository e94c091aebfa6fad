using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Raft.Replication;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Raft;

/// <summary>Log replication, heartbeats and snapshots (Raft §5.3, §7; spec 08 §8 to §10).</summary>
/// <remarks>
/// If two logs have an entry with the same index and term, they are equal up to that entry. This holds because the leader of a
/// term creates only one entry for each index, and a follower accepts entries only if it has the entry before them. A follower
/// may have further entries from an earlier leader, which the current one will overwrite. So it raises its commit index only as
/// far as its log is known to match: to the last entry of the append, or to the index in a heartbeat, which the leader has
/// limited for it. Without that limit, it could apply an entry that is never committed.
/// </remarks>
internal sealed partial class RaftNode
{
    /// <summary>
    /// The last append that this member has accepted as a follower: the leader's term, and the index at which that append ended.
    /// </summary>
    private (ulong Term, ulong Index) _acknowledged;

    /// <summary>
    /// Returns the snapshot to send to a member that needs entries from before the log. It must not be older than
    /// <see cref="RaftLog.CompactedIndex"/>. Returns null if no snapshot is ready; the core asks again with the next message that
    /// it wants to send to the member. Set by the host.
    /// </summary>
    public Func<Snapshot?> SnapshotSource { get; set; } = () => null;

    /// <summary>
    /// Whether the host can send a snapshot to a member now. It may refuse, for example while another one is being sent or after
    /// one has failed; the core asks again later. Set by the host.
    /// </summary>
    public Func<ulong, bool> MaySendSnapshot { get; set; } = _ => true;

    /// <summary>
    /// The index up to which no member needs entries from the leader any more, so that hosts can drop them from memory; 0 if it
    /// is unknown. The leader's host sets it. Heartbeats carry it to the followers, in a field that etcd leaves empty and
    /// ignores. At worst, a wrong value makes a leader send a snapshot instead of entries.
    /// </summary>
    internal ulong Replicated { get; set; }

    private void BroadcastAppend()
    {
        foreach ((ulong member, Progress progress) in _others)
        {
            SendAppend(member, progress, evenIfEmpty: true);
        }
    }

    /// <summary>
    /// Sends a member the entries that it lacks, as far as flow control allows. Returns true if something was sent
    /// (spec 08 §8.1).
    /// </summary>
    private bool SendAppend(ulong member, Progress progress, bool evenIfEmpty) =>
        !progress.IsPaused && SendAppendNow(member, progress, evenIfEmpty);

    /// <summary>Sends an append even while the flow is paused, but then without entries.</summary>
    private bool SendAppendNow(ulong member, Progress progress, bool evenIfEmpty)
    {
        ulong previous = progress.Next - 1;
        ulong? previousTerm = _log.TermAt(previous);
        if (previousTerm is null)
        {
            return SendSnapshot(member, progress);
        }

        Entry[] entries = progress.FlowPaused ? [] : _log.Slice(progress.Next, _log.LastIndex, _options.MaxSizePerMessage);
        if (entries.Length == 0 && !evenIfEmpty)
        {
            return false;
        }

        ulong bytes = 0;
        foreach (Entry entry in entries)
        {
            bytes += (ulong)entry.Data.Length;
        }

        if (!TryJoinUnsent(progress, previous, entries))
        {
            var append = new Message
            {
                Type = MessageType.App,
                To = member,
                Index = previous,
                LogTerm = previousTerm.Value,
                Entries = entries,
                Commit = _log.Settled,
            };
            Send(append);
            progress.UnsentAppend = append;
            _withUnsentAppend.Add(progress);
        }

        progress.SentEntries(entries.Length, bytes);
        progress.SentCommit = _log.Settled;
        return true;
    }

    /// <summary>
    /// Merges an append into the previous one to the same member, if that one has not left yet, this one continues it, and at
    /// most one of the two has entries. Under load this halves the number of messages: most of the merged ones would carry only a
    /// commit index.
    /// </summary>
    private bool TryJoinUnsent(Progress progress, ulong previous, Entry[] entries)
    {
        if (progress.UnsentAppend is not { } unsent || unsent.Term != _term
            || unsent.Index + (ulong)unsent.Entries.Count != previous || (entries.Length > 0 && unsent.Entries.Count > 0))
        {
            return false;
        }

        unsent.Commit = _log.Settled;
        if (entries.Length > 0)
        {
            unsent.Entries = entries;
        }

        return true;
    }

    private bool SendSnapshot(ulong member, Progress progress)
    {
        if (!progress.RecentActive || !MaySendSnapshot(member) || SnapshotSource() is not { } snapshot)
        {
            return false;
        }

        Require(snapshot.Metadata.Index > 0, "need non-empty snapshot");
        Log($"{Id:x} [firstindex: {_log.FirstIndex}, commit: {_log.Committed}] sent snapshot[index: {snapshot.Metadata.Index}, "
            + $"term: {snapshot.Metadata.Term}] to {member:x} [{progress}]");
        progress.BecomeSnapshot(snapshot.Metadata.Index);
        Send(new Message { Type = MessageType.Snap, To = member, Snapshot = snapshot });
        return true;
    }

    private void HandleAppend(Message message)
    {
        ulong previous = message.Index;
        if (previous < _log.Committed)
        {
            SendAfter(new Message { Type = MessageType.AppResp, To = message.From, Index = _log.Committed });
            return;
        }

        if (!AreContiguous(message))
        {
            Log($"{Id:x} dropped MsgApp from {message.From:x} whose entries do not follow each other");
            return;
        }

        if (!_log.Matches(previous, message.LogTerm))
        {
            (ulong hint, ulong hintTerm) = FindConflict(Math.Min(previous, _log.LastIndex), message.LogTerm);
            SendAfter(new Message
            {
                Type = MessageType.AppResp,
                To = message.From,
                Index = previous,
                Reject = true,
                RejectHint = hint,
                LogTerm = hintTerm,
            });
            return;
        }

        _log.Merge(message.Entries);
        ulong last = previous + (ulong)message.Entries.Count;
        bool onlyCommits = message.Entries.Count == 0 && Math.Min(message.Commit, last) > _log.Committed;
        _log.CommitTo(Math.Min(message.Commit, last));
        if (onlyCommits && _acknowledged == (_term, last))
        {
            // The response would repeat the last one. Under light load, leaving it out saves a quarter of all messages. If the
            // last one was lost, the leader sends another append after the next heartbeat, which brings nothing new and is
            // answered.
            return;
        }

        _acknowledged = (_term, last);
        SendAfter(new Message { Type = MessageType.AppResp, To = message.From, Index = last });
    }

    /// <summary>
    /// Whether the entries have consecutive indexes, and terms that neither decrease nor exceed the message's term. etcd does not
    /// check this, but a log with a gap or with decreasing terms could not be repaired (spec 08 §8.2, [rec]).
    /// </summary>
    private static bool AreContiguous(Message message)
    {
        ulong index = message.Index, term = message.LogTerm;
        foreach (Entry entry in message.Entries)
        {
            if (entry.Index != ++index || entry.Term < term || entry.Term > message.Term)
            {
                return false;
            }

            term = entry.Term;
        }

        return true;
    }

    /// <summary>
    /// Finds the last entry, at or before an index, whose term is not above the given term. If it reaches an entry whose term is
    /// unknown because it was compacted, it returns that index with the term 0 (spec 08 §8.3).
    /// </summary>
    private (ulong Index, ulong Term) FindConflict(ulong index, ulong term)
    {
        for (; index > 0; index--)
        {
            ulong? own = _log.TermAt(index);
            if (own is null)
            {
                return (index, 0);
            }

            if (own <= term)
            {
                return (index, own.Value);
            }
        }

        return (0, 0);
    }

    private void HandleAppendResponse(Message message, Progress progress)
    {
        progress.RecentActive = true;
        if (message.Reject)
        {
            ulong hint = message.RejectHint;
            if (message.LogTerm > 0)
            {
                hint = FindConflict(Math.Min(hint, _log.LastIndex), message.LogTerm).Index;
            }

            if (progress.Reject(message.Index, hint))
            {
                if (progress.State == ProgressState.Replicate)
                {
                    progress.BecomeProbe();
                }

                SendAppend(message.From, progress, evenIfEmpty: true);
            }

            return;
        }

        if (message.Index > _log.LastIndex)
        {
            Log($"{Id:x} ignored MsgAppResp from {message.From:x} for index {message.Index} beyond its log");
            return;
        }

        bool advanced = progress.Accept(message.Index);
        if (!advanced && !(message.Index == progress.Match && progress.State == ProgressState.Probe))
        {
            return;
        }

        switch (progress.State)
        {
            case ProgressState.Probe:
                progress.BecomeReplicate();
                break;
            case ProgressState.Snapshot when progress.Match + 1 >= _log.FirstIndex:
                progress.BecomeProbe();
                progress.BecomeReplicate();
                break;
            case ProgressState.Replicate:
                progress.Inflights.FreeTo(message.Index);
                progress.FlowPaused = progress.Inflights.IsFull;
                break;
        }

        if (MaybeCommit())
        {
            BroadcastAppend();
        }
        else if (_log.Settled > progress.SentCommit && progress.SentCommit < progress.Next - 1)
        {
            SendAppend(message.From, progress, evenIfEmpty: true);
        }

        while (SendAppend(message.From, progress, evenIfEmpty: false))
        {
            // Each call sends one more append, until the member has been sent all entries or flow control stops it.
        }

        if (message.From == _transferee && progress.Match == _log.LastIndex)
        {
            SendTimeoutNow(message.From);
        }
    }

    /// <summary>
    /// Advances the commit index to what a majority has. Only an entry of the current term is committed by counting its copies
    /// (Raft §5.4.2); earlier entries are committed with it. Returns true if <see cref="RaftLog.Settled"/> has grown, so that the
    /// other members must be informed.
    /// </summary>
    /// <remarks>
    /// An entry of an earlier term is not safe even on a majority. A member whose last entry has a later term could still be
    /// elected without having it, and would overwrite it. Once a majority has an entry of the current term, only members with
    /// that entry can be elected.
    /// </remarks>
    private bool MaybeCommit()
    {
        ulong index = MajorityIndex();
        if (index == ulong.MaxValue || index <= _log.Committed || !_log.Matches(index, _term))
        {
            return false;
        }

        ulong settled = _log.Settled;
        _log.CommitTo(index);
        ReleasePostponedReads();
        return _log.Settled > settled;
    }

    /// <summary>The highest index that a majority of the voters has on disk.</summary>
    private ulong MajorityIndex() => _configuration.Voters.CommittedIndex(_match);

    private ulong MatchOf(ulong id) => _progress.TryGetValue(id, out Progress? progress) ? progress.Match : 0;

    private void BroadcastHeartbeat()
    {
        ReadOnlyMemory<byte> context = ReadContext();
        foreach ((ulong member, Progress progress) in _others)
        {
            SendHeartbeat(member, progress, context);
        }
    }

    /// <summary>
    /// Sends a heartbeat. The receiver adopts its commit index without comparing logs, so that index is limited to the last entry
    /// that the receiver is known to share with this leader.
    /// </summary>
    private void SendHeartbeat(ulong member, Progress progress, ReadOnlyMemory<byte> context) => Send(new Message
    {
        Type = MessageType.Heartbeat,
        To = member,
        Commit = Math.Min(progress.Match, _log.Settled),
        Index = Replicated,
        Context = context,
    });

    private void HandleHeartbeat(Message message)
    {
        _log.CommitTo(message.Commit);
        Replicated = message.Index;
        AnswerHeartbeat(message);
    }

    /// <summary>
    /// The appends that the member has not acknowledged may be lost, so it gets another one, whose response shows where its log
    /// ends. That does not resume a paused flow. The appends may just as well be on their way, and every round of reads causes a
    /// response, so a distant member would get the same entries hundreds of times.
    /// </summary>
    private void HandleHeartbeatResponse(Message message, Progress progress)
    {
        progress.RecentActive = true;
        if (progress.State == ProgressState.Probe
            || (progress.State == ProgressState.Replicate && progress.Match < _log.LastIndex))
        {
            SendAppendNow(message.From, progress, evenIfEmpty: true);
        }

        NoteIdleness(message, progress);
        AcknowledgeReads(message);
    }

    private void HandleSnapshot(Message message)
    {
        if (message.Snapshot is not { } snapshot)
        {
            return;
        }

        ulong answer = _log.Committed;
        if (TryRestore(snapshot))
        {
            Log($"{Id:x} [commit: {_log.Committed}] restored snapshot [index: {snapshot.Metadata.Index}, "
                + $"term: {snapshot.Metadata.Term}]");
            answer = _log.LastIndex;
        }
        else
        {
            Log($"{Id:x} [commit: {_log.Committed}] ignored snapshot [index: {snapshot.Metadata.Index}, "
                + $"term: {snapshot.Metadata.Term}]");
            answer = _log.Committed;
        }

        SendAfter(new Message { Type = MessageType.AppResp, To = message.From, Index = answer });
    }

    private bool TryRestore(Snapshot snapshot)
    {
        SnapshotMetadata metadata = snapshot.Metadata;
        if (metadata.Index <= _log.Committed)
        {
            return false;
        }

        if (!metadata.ConfState.Contains(Id))
        {
            Log($"{Id:x} attempted to restore snapshot but it is not in the ConfState {metadata.ConfState}; should never happen");
            return false;
        }

        if (_log.Matches(metadata.Index, metadata.Term))
        {
            _log.CommitTo(metadata.Index);
            return false;
        }

        if (metadata.ConfState.IsJoint)
        {
            // No etcd sends this. A member that took only the incoming voters from it would count majorities that need not
            // overlap those of the sender. Ignoring a snapshot is as safe as losing it.
            Log($"{Id:x} cannot restore a snapshot with the joint configuration {metadata.ConfState}");
            return false;
        }

        // The configuration stays that of the last applied entry until the host has installed the snapshot. Until then, the host
        // may still report entries that it received earlier, including configuration changes.
        _log.Restore(snapshot);
        _restoring.Enqueue(metadata);
        return true;
    }

    private void HandleSnapshotStatus(Message message, Progress progress)
    {
        if (progress.State != ProgressState.Snapshot)
        {
            return;
        }

        if (message.Reject)
        {
            progress.SnapshotFailed();
        }

        progress.BecomeProbe();
        progress.FlowPaused = true;
    }
}
