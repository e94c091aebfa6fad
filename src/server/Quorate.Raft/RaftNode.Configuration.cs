using Quorate.Raft.Messages;
using Quorate.Raft.Replication;

namespace Quorate.Raft;

/// <summary>Configuration changes. They take effect when they are applied, not when they are appended (spec 08 §12.1).</summary>
/// <remarks>
/// Members apply a change at different times, so they may count majorities in different configurations. That is safe as long as
/// these configurations are at most one change apart, because any majority before a change overlaps any majority after it. Two
/// rules limit the distance. A leader appends a change only when it has applied all earlier ones, so each change from a leader
/// proves that the earlier ones are committed. And a member campaigns only when it has applied all changes that it knows to be
/// committed, by that proof or otherwise. Without these rules, a candidate that is two changes behind could win with a majority
/// that has no member in common with the current one, and there would be two leaders.
/// </remarks>
internal sealed partial class RaftNode
{
    /// <summary>
    /// Returns the reason why a change is not allowed in the present configuration, or null if it is allowed. The leader calls
    /// this just before it appends the change, when all earlier changes are applied. Set by the host.
    /// </summary>
    public Func<ConfChange, string?> ConfChangeRefusal { get; set; } = _ => null;

    /// <summary>
    /// Applies a committed configuration change and returns the new configuration. The host calls this for every such entry, in
    /// the order of the log, before it reports the entry through <see cref="Applied"/>. For a change that the host refuses, it
    /// passes the node id 0.
    /// </summary>
    public ConfState ApplyConfChange(ConfChange change)
    {
        _configuration = _configuration.Apply(change);
        RebuildProgress();
        Log($"{Id:x} switched to configuration {_configuration.ToConfState()}");
        if (Role != RaftRole.Leader || _configuration.Voters.Count == 0)
        {
            return ConfState;
        }

        if (MaybeCommit())
        {
            BroadcastAppend();
        }
        else
        {
            foreach ((ulong member, Progress progress) in _others)
            {
                SendAppend(member, progress, evenIfEmpty: false);
            }
        }

        if (_transferee != 0 && !_configuration.Voters.Contains(_transferee))
        {
            _transferee = 0;
        }

        ConfirmReads();
        return ConfState;
    }

    /// <summary>
    /// Whether the leader accepts a proposed change. A change that it does not accept is replaced by an empty entry
    /// (spec 08 §12.1).
    /// </summary>
    private bool MayProposeConfChange(Entry entry)
    {
        IReadOnlyList<ConfChange>? changes;
        try
        {
            changes = DecodeChanges(entry);
        }
        catch (FormatException malformed)
        {
            // A malformed change in the log would stop every member that applies it.
            Log($"{Id:x} ignoring conf change: {malformed.Message}");
            return false;
        }

        if (GetValidationError(changes) is { } refusal)
        {
            string described = string.Join(", ", (changes ?? []).Select(change => $"{change.Type} {change.NodeId:x}"));
            Log($"{Id:x} ignoring conf change [{described}] at config {_configuration.ToConfState()}: {refusal}");
            return false;
        }

        _pendingConfIndex = _log.LastIndex + 1;
        if (RemovesThis(changes))
        {
            _ownRemoval = _pendingConfIndex;
        }

        return true;
    }

    /// <summary>Returns why a change cannot be proposed now; null if it can.</summary>
    private string? GetValidationError(IReadOnlyList<ConfChange>? changes) => changes switch
    {
        _ when _pendingConfIndex > _log.Applied =>
            $"possible unapplied conf change at index {_pendingConfIndex} (applied to {_log.Applied})",
        null => "not in joint state; refusing empty conf change",
        [ConfChange single] => ConfChangeRefusal(single),
        _ => null,
    };

    /// <summary>
    /// Commits the configuration changes that a later one proves to be committed, in case a crash has lost the commit index that
    /// came with it. Only a change that a leader has appended is such a proof. --force-new-cluster appends several changes at
    /// once without a leader, and if its start then fails, the old cluster may still overwrite them. They have the request ID 0.
    /// </summary>
    private void CommitProvenChanges()
    {
        if (_log.FindUncommittedChanges() is var (previous, last)
            && (last.Type != EntryType.ConfChange || RaftWire.DecodeConfChange(last.Data).Id != 0))
        {
            _log.CommitTo(previous);
        }
    }

    /// <summary>Returns the changes that an entry asks for; null if it asks to leave a joint configuration.</summary>
    private static IReadOnlyList<ConfChange>? DecodeChanges(Entry entry) => entry.Type == EntryType.ConfChange
        ? [RaftWire.DecodeConfChange(entry.Data)]
        : RaftWire.DecodeConfChangeV2(entry.Data);

    private bool RemovesThis(IReadOnlyList<ConfChange>? changes) =>
        changes is not null && changes.Any(change => change.Type == ConfChangeType.RemoveNode && change.NodeId == Id);

    /// <summary>
    /// Returns the index of an unapplied entry, proposed by an earlier leader, that removes this member; 0 if there is none.
    /// </summary>
    private ulong FindOwnRemoval()
    {
        for (ulong index = Math.Max(_log.Applied + 1, _log.FirstIndex); index <= _log.LastIndex; index++)
        {
            Entry entry = _log[index];
            if (entry.Type != EntryType.Normal && RemovesThis(DecodeChanges(entry)))
            {
                return index;
            }
        }

        return 0;
    }

    private void RebuildProgress()
    {
        _isLearner = _configuration.IsLearner(Id);
        foreach (ulong gone in _progress.Keys.Except(_configuration.Members).ToArray())
        {
            _progress.Remove(gone);
        }

        foreach (ulong member in _configuration.Members)
        {
            if (_progress.TryGetValue(member, out Progress? progress))
            {
                progress.IsLearner = _configuration.IsLearner(member);
            }
            else
            {
                _progress[member] = NewProgress(member);
            }
        }

        _others = [.. _configuration.Members.Where(member => member != Id).Select(member => (member, _progress[member]))];
    }
}
