using Quorate.Diagnostics.Supervision;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Applying;
using Quorate.Replication.Membership;
using Quorate.Replication.Starting;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Upkeep;

/// <summary>
/// Asks the peers about themselves at intervals while something is missing. Without a leader, it logs which members are at
/// fault and what to do. With one, it learns the cluster's lineage, if the log has not brought that. It stops an
/// empty member that has bootstrapped beside a restored one.
/// </summary>
internal sealed class ClusterSurvey(MemberContext local, LocalLineage lineage, Applier applier)
{
    private const string Renumbering = "after a change of one address, run `etcdctl member update`; after a change of all, see "
        + "\"Change addresses\" in docs/operations/members.md";

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(10);

    private readonly MemberOptions _options = local.Options;
    private readonly MemberLog _log = local.Log;

    public async Task RunAsync()
    {
        if (local.IsRestart && !_options.UsesJoin && DescribeMove() is { } move
            && (local.Cluster.Members.Count > 1 || !_options.PeerUrls.AreOnLoopback()))
        {
            _log.Warn("this member advertises other peer URLs than its cluster has stored", _log.Local, ("error", move),
                ("remedy", $"if it has moved, run `etcdctl member update {local.Id:x} "
                    + $"--peer-urls={string.Join(',', _options.PeerUrls)}`"));
        }

        // An ordinary election takes up to two election timeouts. It needs no explanation.
        bool hadLeader = true;
        while (true)
        {
            bool hasLeader = local.LeaderId != 0;
            bool hasAsked = hasLeader ? await LearnLineageAsync().ConfigureAwait(false)
                : !hadLeader && await ExplainAsync().ConfigureAwait(false);
            hadLeader = hasLeader;
            await YieldToRestoreAsync().ConfigureAwait(false);
            TimeSpan pause = hasAsked ? s_interval : 2 * _options.ElectionTimeout;
            await _options.Time.PauseAsync(hasLeader ? _options.Time.Coalesce(pause) : pause, local.Ending).ConfigureAwait(false);
        }
    }

    /// <summary>A restored peer may have been silent at the first start. Giving up loses no key until one is written.</summary>
    private async Task YieldToRestoreAsync()
    {
        bool IsUnused() => local.IsReady && lineage.Current is { Origin: LineageOrigin.Founded }
            && applier.ReplicatedState.Keyspace.Revision == 1;

        if (!IsUnused())
        {
            return;
        }

        PeerAnswer[] answers = await local.AskOthersAsync(local.Cluster.Voters.Where(each => !each.HasPublished), local.Ending)
            .ConfigureAwait(false);
        if (Array.Find(answers, each => each.Cluster is { Lineage.Origin: LineageOrigin.Restored } other
            && other.ForbidsBootstrap(local.ClusterId, _options.PeerUrls)) is { } restored && IsUnused())
        {
            local.Lifetime.Fail("identity", Refusals.EmptyBesideData(_options, restored.Member.PeerUrls[0], restored.Cluster!));
        }
    }

    /// <summary>Returns false if there was no need to ask.</summary>
    private async Task<bool> LearnLineageAsync()
    {
        if (lineage.IsComplete || !local.IsReady)
        {
            return false;
        }

        PeerAnswer[] answers = await local.AskOthersAsync(local.Cluster.Sorted, local.Ending).ConfigureAwait(false);
        RemoteCluster? leader = answers.FirstOrDefault(each => each.Member.Id == local.LeaderId)?.Cluster;
        Lineage? found = leader?.ClusterId == local.ClusterId ? leader.Lineage : null;

        // A member that is down, or runs another program, may have a lineage in its directory.
        Lineage[] known = [.. answers.Select(each => each.Cluster?.Lineage).Append(lineage.Current).OfType<Lineage>()];
        Lineage common = known.MaxBy(each => each.IsComplete) ?? Lineage.Inherited(local.ClusterId);
        if (answers.All(each => each.Cluster is { StandingOfAsker: not null } answer && answer.IsOf(local.ClusterId, common)))
        {
            found = common;
        }

        if (found is not null)
        {
            applier.Call(() => lineage.Learn(found));
        }

        return true;
    }

    /// <summary>
    /// Logs why there is no leader. The member keeps waiting in any case: an operator may be replacing its peers one by one, at
    /// the same addresses, by members of its own cluster. Returns false if there was nothing to say.
    /// </summary>
    private async Task<bool> ExplainAsync()
    {
        ClusterMember[] voters = local.Cluster.Voters;
        ClusterMember[] others = [.. voters.Where(each => each.Id != local.Id)];
        PeerAnswer[] answers = await local.AskOthersAsync(others, local.Ending).ConfigureAwait(false);
        PeerAnswer[] missing = [.. answers.Where(each => !each.IsOurs)];
        if (local.LeaderId != 0 || missing.Length == 0 || voters.Length - missing.Length >= Majority.Of(voters.Length))
        {
            return false;
        }

        if (missing.FirstOrDefault(each => each.Cluster?.ClusterId == local.ClusterId)?.Member is { } refuser)
        {
            // Start scripts wait for one of several texts (spec 06 §13). All others make them delete the data directory, which
            // may hold the only copy of this lineage.
            _log.Warn("established TCP streaming connection with remote peer, but it refuses this member's history",
                _log.Local, ("remote-peer-id", refuser.Id.ToString("x")));
        }

        if (missing.Length == others.Length && missing.FirstOrDefault(each => each.Cluster is not null) is { } foreign)
        {
            _log.Error("this member belongs to a different cluster than its peers; waiting for members of its own",
                _log.Local, _log.Cluster, ("error", DescribeForeign(foreign.Member.PeerUrls[0], foreign.Cluster!)));
            return true;
        }

        string faults = string.Join("; ", missing.Select(each => DescribeMissing(each.Member, each.Cluster)));
        _log.Warn("the cluster has no leader, because this member reaches no majority of the voters", _log.Local, _log.Cluster,
            ("error", faults), ("remedy", Remedy(others)));
        return true;
    }

    private string DescribeForeign(string url, RemoteCluster foreign)
    {
        if (foreign.ClusterId == local.ClusterId)
        {
            return $"history mismatch: {url} has lineage {foreign.Lineage}, this member {lineage.Current}; {Lineage.Advice}";
        }

        string remedy = local.IsRestart
            ? "start it with the data directory that belongs to these members. If you want their data and not this "
                + "member's, move this directory away, and add the member again"
            : "to join them, register this member there by 'etcdctl member add', and start it with an empty data directory, with "
                + "the --initial-cluster that this prints and --initial-cluster-state=existing";
        return $"cluster ID mismatch: {url} is of cluster {foreign.ClusterId:x}, this member of {local.ClusterId:x}; {remedy}";
    }

    private string DescribeMissing(ClusterMember peer, RemoteCluster? answer)
    {
        if (answer is not null)
        {
            return $"{peer.Label}: another cluster responds there";
        }

        string state = peer.HasPublished ? "does not respond" : "has never started";
        return local.Transport.LastFailureOf(peer.PeerUrls) is { } failure
            ? $"{peer.Label} {state} ({failure})"
            : $"{peer.Label} {state}";
    }

    private string Remedy(ClusterMember[] others)
    {
        if (DescribeMove() is { } move)
        {
            return $"{move}: {Renumbering}";
        }

        if (others is [{ IsStarted: false }])
        {
            return "start that member at this URL. If the URL is wrong, stop this member and start it once with "
                + "--force-new-cluster: that takes the other one out again, and loses nothing";
        }

        return others.Any(other => other.HasPublished)
            ? "start these members, and check the network between them. If they are gone for good, see `etcdutl recover --help`"
            : "start these members, and check their URLs in --initial-cluster and the network between them";
    }

    private string? DescribeMove() =>
        local.Cluster.Members.TryGetValue(local.Id, out ClusterMember? own) && !own.PeerUrls.Intersect(_options.PeerUrls).Any()
            ? $"the cluster knows this member at {string.Join(',', own.PeerUrls)}, but --initial-advertise-peer-urls is "
                + string.Join(',', _options.PeerUrls)
            : null;
}
