using Quorate.Protocol;
using Quorate.Protocol.Membership;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Requests;

namespace Quorate.Replication.Upkeep.Versions;

/// <summary>
/// On the leader, adjusts the cluster version to the members' versions and finishes a downgrade (spec 04 §10.1).
/// </summary>
internal sealed class ClusterVersionUpdater(MemberContext local, Proposer proposer)
{
    private readonly MemberOptions _options = local.Options;
    private readonly MemberLogger _log = local.Log;
    private Task _check = Task.CompletedTask;

    /// <summary>Starts a check if this member is the leader and none is running. Called on the member loop.</summary>
    public void Check()
    {
        if (local.IsLeader && _check.IsCompleted)
        {
            _check = CheckAsync();
            local.Supervisor.Observe("cluster-version", _check);
        }
    }

    private async Task CheckAsync()
    {
        ClusterView view = local.Cluster;
        PeerVersion?[] answers = await local.Versions.GetAllAsync(view).ConfigureAwait(false);
        Version?[] servers = [.. answers.Select(answer => answer is null ? null : EtcdVersion.ParseMinor(answer.Server)),
            _options.CompatVersion];
        if (local.IsLearner || !view.Members.ContainsKey(local.Id))
        {
            return;
        }

        if (view.DowngradeTarget is { } target && target == view.Version)
        {
            if (servers.All(server => server == target) && await local.Versions.MayEndDowngradeAsync().ConfigureAwait(false))
            {
                var end = new DowngradeInfoSetRequest { Enabled = false };
                await proposer.TryProposeAsync(new InternalRaftRequest { DowngradeInfoSet = end }).ConfigureAwait(false);
                _log.Info("the cluster has been downgraded", ("cluster-version", target.ToString(2)));
            }

            return;
        }

        if (ClusterVersionRule.Next(view.Version, view.DowngradeTarget, servers) is { } next && next != view.Version)
        {
            await SetVersionAsync(view.Version, next).ConfigureAwait(false);
        }
    }

    private async Task SetVersionAsync(Version? before, Version next)
    {
        bool needsV2Requests = await local.Versions.NeedsV2RequestsAsync().ConfigureAwait(false);
        string api = needsV2Requests ? "v2" : "v3";
        if (before is null)
        {
            _log.Info($"setting up initial cluster version using {api} API", ("cluster-version", next.ToString(2)));
        }
        else
        {
            _log.Info($"updating cluster version using {api} API", ("from", before.ToString(2)), ("to", next.ToString(2)));
        }

        if (!needsV2Requests)
        {
            var request = new ClusterVersionSetRequest { Ver = $"{next.ToString(2)}.0" };
            await proposer.TryProposeAsync(new InternalRaftRequest { ClusterVersionSet = request }).ConfigureAwait(false);
            return;
        }

        try
        {
            ulong id = proposer.NextRequestId();
            await proposer.ProposeRaw(id, EntryPayload.EncodeV2Version(id, next), local.Ending).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            _log.Warn("failed to update cluster version", ("error", error.Message));
        }
    }
}
