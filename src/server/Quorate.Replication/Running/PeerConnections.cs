using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Upkeep.Polling;

namespace Quorate.Replication.Running;

/// <summary>Keeps the transport's list of peers up to date, and handles the peers' messages and questions.</summary>
internal sealed class PeerConnections(MemberContext local, LostDataCheck lostData)
{
    private readonly MemberLogger _log = local.Log;
    private readonly IPeerTransport _transport = local.Transport;

    /// <param name="remotes">
    /// If this member is joining: the other members, as its peers have reported them. Otherwise it is empty.
    /// </param>
    public void Start(IPeerHandler handler, IReadOnlyList<ClusterMember> remotes)
    {
        _transport.Start(handler);
        foreach (ClusterMember member in remotes)
        {
            _transport.AddRemote(member.Id, member.PeerUrls);
        }

        foreach (ClusterMember member in local.Cluster.Sorted.Where(member => member.Id != local.Id))
        {
            _transport.AddPeer(member.Id, member.PeerUrls);
        }
    }

    public void Receive(Message message)
    {
        if (!lostData.TryHold(message) && !local.Inbox.Receive(message))
        {
            _log.Warn("dropped Raft message since receiving buffer is full", ("message-type", $"Msg{message.Type}"), _log.Local,
                ("from", message.From.ToString("x")));
        }
    }

    public async Task<MemberIdStatus?> FindStatusAsync(ulong id, CancellationToken cancellation) =>
        local.Cluster.StatusOf(id) is var known and (MemberIdStatus.Started or MemberIdStatus.Removed)
            ? known
            : await local.OnLoopAsync(node => FindStanding(node.LogEntries, id), cancellation).ConfigureAwait(false);

    /// <summary>
    /// Returns the status of a member according to the applied membership. It also counts as started if an unapplied entry
    /// publishes its name. Returns null if such an entry could be hidden in a received snapshot that is not applied yet.
    /// </summary>
    public MemberIdStatus? FindStanding(RaftLog log, ulong id)
    {
        MemberIdStatus applied = local.Cluster.StatusOf(id);
        if (applied is MemberIdStatus.Started or MemberIdStatus.Removed)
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
                return MemberIdStatus.Started;
            }
        }

        return applied;
    }

    /// <summary>
    /// Adds, updates and removes the transport's peers after a membership change. Called on the applier thread.
    /// </summary>
    public void Update(ClusterView before, ClusterView after)
    {
        foreach (ClusterMember gone in before.Sorted.Where(each => each.Id != local.Id && !after.Members.ContainsKey(each.Id)))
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
                    ("added-peer-peer-urls", member.PeerUrls), ("added-peer-is-learner", member.IsLearner));
            }
            else if (known.IsLearner && !member.IsLearner)
            {
                _log.Info("promote member", _log.Cluster, _log.Local, ("promoted-member-id", member.HexId));
            }

            if (member.Id == local.Id)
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
