using Quorate.Raft;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;
using Quorate.Replication.Starting;
using Quorate.Server.Membership;

namespace Quorate.Server.Replication;

/// <summary>Handles the transport's calls, and keeps its list of peers up to date.</summary>
public sealed partial class Member
{
    private const string RemovedReason = "the member has been permanently removed from the cluster";

    public string SnapshotDirectory => Options.SnapshotDirectory;

    History? IPeerHandler.History => History;

    public void Receive(Message message)
    {
        if (!_admission.TryHold(message) && !_loop.Receive(message))
        {
            _log.Warn("dropped Raft message since receiving buffer is full", ("message-type", $"Msg{message.Type}"), _log.Local,
                ("from", message.From.ToString("x")));
        }
    }

    public bool IsRemoved(ulong id) => _cluster.View.Removed.Contains(id);

    public bool IsMember(ulong id) => _cluster.View.Members.ContainsKey(id);

    public void ReportUnreachable(ulong id) => _inbox.Post(new LoopEvent(LoopEventKind.Unreachable, id));

    public void ReportSnapshot(ulong id, bool failed) =>
        _inbox.Post(new LoopEvent(failed ? LoopEventKind.SnapshotFailed : LoopEventKind.SnapshotSent, id));

    public void ReportRemoved() => _ = EndIfRemovedAsync();

    void IPeerHandler.ReportStranger(ulong id, IReadOnlyList<string> urls) => _admission.CheckStranger(id, urls);

    async Task<Standing?> IPeerHandler.FindStandingAsync(ulong id, CancellationToken cancellation) =>
        Cluster.StandingOf(id) is var known and (Standing.Started or Standing.Removed)
            ? known
            : await OnLoopAsync(node => FindStanding(node.LogEntries, id), cancellation).ConfigureAwait(false);

    /// <summary>
    /// Returns what the applied membership and the rest of the log say about a member; null while a snapshot hides a part of it.
    /// </summary>
    internal Standing? FindStanding(RaftLog log, ulong id)
    {
        Standing applied = Cluster.StandingOf(id);
        if (applied is Standing.Started or Standing.Removed)
        {
            return applied;
        }

        if (log.Applied < log.CompactedIndex)
        {
            return null;
        }

        for (ulong index = log.Applied + 1; index <= log.LastIndex; index++)
        {
            if (log[index] is { Type: EntryType.Normal } entry
                && EntryPayload.ReadMembership(entry.Data)?.ClusterMemberAttrSet?.MemberID == id)
            {
                return Standing.Started;
            }
        }

        return applied;
    }

    private async Task EndIfRemovedAsync()
    {
        // During a forced recovery, the former peers are connected until their removals are applied.
        bool isRecovering = Options.ForceNewCluster && !IsReady;
        if (Volatile.Read(ref _isRemoved) == 0 && !isRecovering
            && await _removal.CheckReportAsync(_ending.Token).ConfigureAwait(false))
        {
            await EndRemovedAsync(TimeSpan.Zero).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Called when a file has failed the member. Tools delete the data directory right after they have removed a member, which
    /// may not even know that yet. It then ends as a removed member does, not as a failed one.
    /// </summary>
    private async Task NoticeRemovalAsync()
    {
        if (!WasRemoved && (Volatile.Read(ref _isRemoved) != 0
            || await _removal.IsConfirmedAsync(CancellationToken.None).ConfigureAwait(false)))
        {
            WasRemoved = true;
            _log.Warn("server error", ("error", RemovedReason));
        }
    }

    private async Task EndRemovedAsync(TimeSpan linger)
    {
        if (IsPlanted(Bug.RemovedMemberStays) || Interlocked.Exchange(ref _isRemoved, 1) != 0)
        {
            return;
        }

        try
        {
            await _time.PauseAsync(linger, _ending.Token).ConfigureAwait(false);
            bool isKnown = IsPlanted(Bug.RemovedMemberLeavesAtOnce)
                || await _removal.WaitUntilKnownAsync(_ending.Token).ConfigureAwait(false);
            WasRemoved = true;
            _log.Warn("server error", ("error", RemovedReason), ("remedy", $"to let it in again, {Refusals.Rejoin(Options)}"));
            _log.Warn(_removal.IsReplaced ? "a peer was recovered by force without this member: keep the data-dir of this member "
                    + "until you know that this recovery is wanted; if it is not, stop that peer and start this member again"
                : isKnown ? "data-dir used by this member must be removed"
                : "the remaining members do not answer: keep the data-dir of this member until they have a leader; "
                    + "if they elect none, start it again");
            _ = Options.HasThreads ? Task.Run(() => EndAsync(RemovedReason)) : EndAsync(RemovedReason);
        }
        catch (OperationCanceledException)
        {
            // The member stops anyway.
        }
    }

    /// <summary>
    /// Adds, updates and removes the transport's peers after a membership change. Called on the applier thread.
    /// </summary>
    private void UpdatePeers(ClusterView before, ClusterView after)
    {
        Leases.StoresCheckpoints = Options.LeaseCheckpointPersist || after.IsAtLeast(6);
        foreach (ClusterMember gone in before.Sorted.Where(member => member.Id != Id && !after.Members.ContainsKey(member.Id)))
        {
            _transport.RemovePeer(gone.Id);
            if (after.Removed.Contains(gone.Id))
            {
                _log.Info("removed member", _log.Cluster, _log.Local, ("removed-remote-peer-id", gone.HexId),
                    ("removed-remote-peer-urls", gone.PeerUrls), ("removed-remote-peer-is-learner", gone.IsLearner));
            }
        }

        foreach (ClusterMember member in after.Sorted)
        {
            ClusterMember? known = before.Members.GetValueOrDefault(member.Id);
            if (known is null)
            {
                _log.Info("added member", _log.Cluster, _log.Local, ("added-peer-id", member.HexId),
                    ("added-peer-peer-urls", member.PeerUrls),
                    ("added-peer-is-learner", member.IsLearner));
            }
            else if (known.IsLearner && !member.IsLearner)
            {
                _log.Info("promote member", _log.Cluster, _log.Local, ("promoted-member-id", member.HexId));
            }

            if (member.Id == Id)
            {
                continue;
            }

            if (known is null)
            {
                _transport.AddPeer(member.Id, member.PeerUrls);
            }
            else if (!known.PeerUrls.SequenceEqual(member.PeerUrls))
            {
                _log.Info("updated member", _log.Cluster, _log.Local, ("updated-remote-peer-id", member.HexId),
                    ("updated-remote-peer-urls", member.PeerUrls), ("updated-remote-peer-is-learner", member.IsLearner));
                _transport.UpdatePeer(member.Id, member.PeerUrls);
            }
        }
    }
}
