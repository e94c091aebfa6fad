using Quorate.Raft.Messages;
using Quorate.Raft.Quorum;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Applying;

/// <summary>
/// Applies the entries that change the members, and keeps the voters and learners as of the last applied entry. It belongs to the
/// applier's thread.
/// </summary>
internal sealed class ConfigurationApplier(MemberContext local, ReplicatedState stores, ConfState initial)
{
    private readonly ClusterStore _cluster = stores.Cluster;
    private readonly MemberLogger _log = local.Log;
    private Configuration _configuration = Configuration.From(initial);

    public ConfState Current => _configuration.ToConfState();

    /// <summary>Takes the configuration of an installed snapshot.</summary>
    public void Reset(ConfState state) => _configuration = Configuration.From(state);

    /// <param name="hasEffects">False if the database already has the effects of the entry, as after a restart.</param>
    public void Apply(in Entry entry, bool hasEffects)
    {
        ConfChange change = RaftWire.DecodeConfChange(entry.Data);
        PendingProposal? proposal = change.Id == 0 ? null : local.Queues.Proposals.RemoveMatching(change.Id, entry.Data.Span);
        EtcdException? error = hasEffects ? TryStore(change, entry.Index) : null;
        if (error is not null)
        {
            // The change is refused, but the core must still learn that it is done, or it would accept no further change. The
            // member id 0 makes it a change without effect.
            change = change with { NodeId = 0 };
        }

        _configuration = _configuration.Apply(change);
        ReportConfiguration();
        if (hasEffects)
        {
            stores.Backend.Put(Buckets.Meta, MetaKeys.ConfState, ConfStateJson.Encode(_configuration.ToConfState()));
        }

        if (proposal is not null && !proposal.TryFinish(_cluster.View, error))
        {
            proposal = null;
        }

        local.Inbox.Post(new LoopEvent(LoopEventKind.ConfigurationApplied, 0, new ConfigurationApplied(change, proposal)),
            wake: false);
        if (hasEffects && error is null)
        {
            _log.Info("applied a configuration change through raft", _log.Local, ("raft-conf-change", $"ConfChange{change.Type}"),
                ("raft-conf-change-node-id", change.NodeId.ToString("x")));
            if (change.Type == ConfChangeType.RemoveNode)
            {
                local.Inbox.Post(new LoopEvent(LoopEventKind.RemovalApplied, change.NodeId), wake: false);
            }
        }
    }

    /// <summary>Changes the stored list of members. Returns the error instead if the change is not valid.</summary>
    private EtcdException? TryStore(ConfChange change, ulong index)
    {
        ClusterMember? member;
        bool isPromotion;
        try
        {
            if (_cluster.Validate(change, out member, out isPromotion) is { } error)
            {
                return error;
            }
        }
        catch (FormatException malformed)
        {
            throw new MemberFailedException($"entry {index}: {malformed.Message}");
        }

        _cluster.Apply(change, member, isPromotion);
        if (isPromotion && _cluster.View.DisputedLearners.Contains(change.NodeId))
        {
            _log.Warn("promoted a learner whose URLs were updated; members of etcd before 3.5.31 and 3.6.12 refuse that, "
                + "and count other majorities", ("promoted-member-id", change.NodeId.ToString("x")),
                ("remedy", "if the cluster has or had such members, remove the promoted member and add it again"));
        }

        return null;
    }

    private void ReportConfiguration()
    {
        static string Ids(IEnumerable<ulong> ids) => $"=({string.Join(' ', ids.Order().Select(id => id.ToString("x")))})";
        ConfState state = _configuration.ToConfState();
        string learners = state.Learners.Count > 0 ? $" learners{Ids(state.Learners)}" : "";
        _log.Raft($"{_log.LocalId} switched to configuration voters{Ids(state.Voters)}{learners}");
    }
}
