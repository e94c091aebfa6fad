using Quorate.Raft;
using Quorate.Server.Membership;

namespace Quorate.Server.Replication;

/// <summary>Handles the transport's calls, and keeps its list of peers up to date.</summary>
public sealed partial class Member
{
    public string SnapshotDirectory => Options.SnapshotDirectory;

    public void Receive(Message message)
    {
        if (!_loop.Receive(message))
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

    public void ReportRemoved() => _ = EndRemovedAsync(TimeSpan.Zero);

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
                || await new Removal(this, _transport, _time, _log).WaitUntilKnownAsync(_ending.Token).ConfigureAwait(false);
            const string Reason = "the member has been permanently removed from the cluster";
            WasRemoved = true;
            _log.Warn("server error", ("error", Reason));
            _log.Warn(isKnown ? "data-dir used by this member must be removed"
                : "the remaining members do not answer: keep the data-dir of this member until they have a leader; "
                    + "if they elect none, start it again");
            _ = Options.HasThreads ? Task.Run(() => EndAsync(Reason)) : EndAsync(Reason);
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
